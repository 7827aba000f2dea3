import { mkdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { filesByKind, inflict } from '../../../chaos/damage/files.ts';
import { judgeOutcomes, tableOf, type Row } from '../../../chaos/damage/outcomes.ts';
import { commandOf, parseOptions } from '../../../chaos/options.ts';
import { prng } from '../../../src/lib/prng.ts';
import { Folder } from '../cli/folder.ts';

function folderWith(...names: string[]): Folder {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  for (const name of names) {
    mkdirSync(dirname(folder.at(name)), { recursive: true });
    writeFileSync(folder.at(name), 'content');
  }
  return folder;
}

it('files that differ only in ids are one kind, and any other file is a kind of its own', () => {
  const { path } = folderWith(
    'log/log-1',
    'log/log-20',
    `a/${'f'.repeat(64)}.17/x`,
    `a/${'0'.repeat(64)}/x`,
    'log/new',
  );
  expect([...filesByKind(path).keys()].sort()).toEqual(['a/ID/x', 'log/log-ID', 'log/new']);
});

it('a flipped bit changes neither the size nor the time', () => {
  const path = folderWith('file').at('file');
  utimesSync(path, 5, 5);
  inflict(path, 'flipped', prng(1));
  expect(readFileSync(path, 'latin1')).not.toBe('content');
  expect(statSync(path)).toMatchObject({ size: 7, mtimeMs: 5_000 });
});

it('one failed row fails the run, and so does a run without rows', () => {
  const good: Row = {
    kind: 'nats/a',
    damage: 'flipped',
    evidence: 'killed',
    outcome: 'repaired',
    detail: '',
    ms: 1,
  };
  const bad: Row = { ...good, damage: 'missing', outcome: 'FAILED', detail: 'it exits' };
  expect([[good], [good, bad], []].map((rows) => judgeOutcomes(rows).ok)).toEqual([true, false, false]);
  expect(tableOf([good, bad])).toEqual([
    'FILE    FLIPPED    TRUNCATED  MISSING',
    'nats/a  repaired   -          FAILED',
    'FAILED: nats/a:missing (killed): it exits',
  ]);
});

it('--only is part of the command that repeats a run, and other scenarios refuse it', () => {
  const parse = (scenario: string) =>
    parseOptions(['--scenario', scenario, '--only', 'worker,nats/$SYS'], [scenario], () => 1);
  expect(commandOf(parse('damage'), 'damage', 1)).toContain("--only 'worker,nats/$SYS'");
  expect(() => parse('memory')).toThrow('--only');
});
