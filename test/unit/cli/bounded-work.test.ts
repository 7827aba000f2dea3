/**
 * Large wrong input costs linear work. Each test compares the CPU time of an input with a harmless one
 * of the same size, so the speed of the machine does not matter.
 */
import { expect, it } from 'vitest';
import { canonicalDocument } from '../../../src/api/resources/documents/written.ts';
import { asyncKey } from '../../../src/api/resources/function-keys/async-key.ts';
import { changedSettings, type Change } from '../../../src/cli/deploy/project/settings.ts';
import { yamlDocuments } from '../../../src/cli/files/yaml.ts';

/** Covers a garbage collection. Without the bounds, each input takes several times as long. */
const SLACK_MS = 100;

function cpuMs(work: () => unknown): number {
  const before = process.threadCpuUsage();
  work();
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1_000;
}

const allowedMs = (harmless: () => unknown): number => 2 * cpuMs(harmless) + SLACK_MS;

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `variable${i}`);

it('a long unknown key is compared with no known one, and is not repeated whole', () => {
  const long = 'timeout'.repeat(100_000);
  const limitMs = allowedMs(() => canonicalDocument({ env: { A: long } }));
  expect(
    cpuMs(() =>
      expect(() => canonicalDocument({ resources: { [long]: 1 } })).toThrow(/^.{90}: no such key$/),
    ),
  ).toBeLessThan(limitMs);
});

it('only the first of many unknown keys gets a suggestion', () => {
  const { error } = asyncKey.safeParse(Object.fromEntries(['atempts', ...names(100)].map((key) => [key, 1])));
  expect(error?.issues.map(({ message }) => message)).toEqual(['no such key; write attempts']);
});

it('one large YAML map costs as much as many small ones', () => {
  const lines = (indent: string): string =>
    names(10_000)
      .map((name) => `${indent}${name}: a\n`)
      .join('');
  const limitMs = allowedMs(() => yamlDocuments(lines('- '), 'file'));
  expect(cpuMs(() => yamlDocuments(lines(''), 'file'))).toBeLessThan(limitMs);
});

it('changing many variables costs as much as changing one as often', () => {
  const change = (inner: string): Change => ({ key: 'env', inner, value: 'a' });
  const limitMs = allowedMs(() => changedSettings({}, names(2_000).fill('A').map(change)));
  expect(cpuMs(() => changedSettings({}, names(2_000).map(change)))).toBeLessThan(limitMs);
});
