/** The tests of upgrades move on with each release. */
import { expect, it } from 'vitest';
import { LAST_RELEASE, REFUSED_RELEASE } from '../../../cluster/testbed/previous-release.ts';
import { OLDEST_PEER_VERSION, releaseOfVersion } from '../../../src/core/model/capabilities.ts';
import { FORMATS } from '../../fixtures/formats/all.ts';

it('builds the oldest release that works beside this one, and the one before it', () => {
  expect(LAST_RELEASE.name).toBe(releaseOfVersion(OLDEST_PEER_VERSION));
  expect(REFUSED_RELEASE.name).toBe(releaseOfVersion(OLDEST_PEER_VERSION - 1));
});

it('has stored data of the last release', () => {
  expect(FORMATS.map(({ release }) => release)).toContain(LAST_RELEASE.name);
});
