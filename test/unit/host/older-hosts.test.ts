/** The commands of a host refuse an installation that is older than the last release. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { demandRecentHost } from '../../../src/hosting/host/releases/older-hosts.ts';
import { recordFile } from '../../../src/hosting/host/record.ts';
import { previousLink } from '../../../src/hosting/host/releases/release.ts';
import { put, RECORD, surroundings } from './fixtures.ts';

it.each([
  ['a host of 0.11', 'member', '0.11.0', undefined, true],
  ['an interrupted upgrade from 0.11', 'member', '0.12.0', '0.11.0', true],
  ['a host of 0.12', 'member', '0.12.0', undefined, false],
  ['an unfinished setup of 0.11', 'preparing', '0.11.0', undefined, false],
] as const)('%s', (_, stage, current, previous, isRefused) => {
  const { paths } = surroundings();
  recordFile.write(paths, { ...RECORD, stage });
  put(join(paths.current, 'package.json'), JSON.stringify({ version: current }));
  put(join(previousLink(paths), 'package.json'), JSON.stringify({ version: previous }));
  const hintOf = (): unknown => {
    try {
      return demandRecentHost(paths);
    } catch (error) {
      return (error as { readonly hint?: string }).hint;
    }
  };
  expect(hintOf()).toBe(
    isRefused ? 'first upgrade all hosts to 0.12, each with its own baton host upgrade' : undefined,
  );
});
