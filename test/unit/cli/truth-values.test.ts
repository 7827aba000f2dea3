import { expect, it } from 'vitest';
import { flag } from '../../../src/api/resources/function-keys/access-settings.ts';
import { writtenBuildKeys } from '../../../src/cli/deploy/project/build-keys.ts';

it('reads true and false in any case', () => {
  expect(writtenBuildKeys({ build: 'FALSE', dockerfile: 'True' }, 'baton.yaml')).toEqual({
    build: false,
    dockerfile: true,
  });
  expect(flag.parse('TRUE')).toBe(true);
});

it.for(['Yes', 'no', 'off', '1', 'null'])('does not take %s for a command or a file', (word) => {
  expect(() => writtenBuildKeys({ build: word }, 'baton.yaml')).toThrow(`build: ${word} is ambiguous`);
  expect(() => writtenBuildKeys({ dockerfile: word }, 'baton.yaml')).toThrow(
    `dockerfile: ${word} is ambiguous`,
  );
});
