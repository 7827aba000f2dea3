/** Which results can be gone on from. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { describeCommit, isSameCode } from '../../../cluster/commit.ts';
import { repositoryIn } from './repository.ts';

const checkout = mkdtempSync(join(tmpdir(), 'baton-commit-'));
const { git, commit } = repositoryIn(checkout);

let first = '';
beforeAll(() => {
  first = commit('src/a.ts', '1');
});
afterAll(() => rmSync(checkout, { recursive: true, force: true }));

it('those of the same commit, and of another that differs only in documents that no test executes', () => {
  expect(isSameCode(first, first, checkout)).toBe(true);
  commit('docs/internals/chaos.md', 'c');
  const later = commit('CHANGELOG.md', 'r');
  expect(isSameCode(first, later, checkout)).toBe(true);
});

it('none of other code, whatever it is', () => {
  let before = git('rev-parse', '--short', 'HEAD');
  const code = ['src/a.ts', 'chaos/b.ts', 'chaos/docs/c.ts', 'package-lock.json', 'proto/d.proto'];
  for (const file of [...code, 'bench/updates/run.ts', 'docs/operate/hosts.md', 'README.md']) {
    const after = commit(file, '2');
    expect([file, isSameCode(before, after, checkout)]).toEqual([file, false]);
    expect(isSameCode(before, after, join(checkout, 'docs'))).toBe(false);
    before = after;
  }
});

it('those of the same content, where it is in no commit', () => {
  const committed = describeCommit(checkout);
  expect(git('rev-parse', 'HEAD').startsWith(committed)).toBe(true);
  writeFileSync(join(checkout, 'src/a.ts'), '3');
  const changed = describeCommit(checkout);
  expect(changed).toMatch(new RegExp(`^${committed}-dirty-[0-9a-f]{12}$`));
  writeFileSync(join(checkout, 'results.json'), '{}');
  expect(isSameCode(changed, describeCommit(checkout), checkout)).toBe(true);
  writeFileSync(join(checkout, 'src/a.ts'), '4');
  expect(isSameCode(changed, describeCommit(checkout), checkout)).toBe(false);
  expect(isSameCode(changed, committed, checkout)).toBe(false);
});

it('none after an uncommitted file of any kind has changed, or a source was added or deleted', () => {
  const seen = new Set([describeCommit(checkout)]);
  for (const file of ['README.md', 'docs/operate/hosts.md', 'src/new.ts']) {
    writeFileSync(join(checkout, file), 'changed');
    seen.add(describeCommit(checkout));
  }
  rmSync(join(checkout, 'chaos/b.ts'));
  seen.add(describeCommit(checkout));
  expect(seen.size).toBe(5);
  writeFileSync(join(checkout, 'CHANGELOG.md'), 'changed');
  expect(seen).toContain(describeCommit(checkout));
});

it('those of the same content, where there is no checkout', () => {
  const unpacked = mkdtempSync(join(tmpdir(), 'baton-unpacked-'));
  try {
    mkdirSync(join(unpacked, 'src'));
    writeFileSync(join(unpacked, 'src/a.ts'), '1');
    const here = describeCommit(unpacked);
    expect(here).toMatch(/^unknown-[0-9a-f]{12}$/);
    expect(isSameCode(here, describeCommit(unpacked))).toBe(true);
    writeFileSync(join(unpacked, 'src/b.ts'), '');
    expect(isSameCode(here, describeCommit(unpacked))).toBe(false);
  } finally {
    rmSync(unpacked, { recursive: true });
  }
});

it('none of what does not say what it was, or is in none of this checkout', () => {
  expect(isSameCode('unknown', 'unknown', checkout)).toBe(false);
  expect(isSameCode(`${first}-dirty`, `${first}-dirty`, checkout)).toBe(false);
  expect(isSameCode(first, 'abcdef0', checkout)).toBe(false);
  expect(isSameCode('HEAD', 'HEAD', checkout)).toBe(false);
});
