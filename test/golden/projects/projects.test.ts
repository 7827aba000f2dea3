/** The plan and the packaged files of each example project, and their agreement with earlier releases. */
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import * as packaging from '../../../src/packaging/package-path.ts';
import { bareMachine, readExamples, resultOf, writeExample, type Result } from './example.ts';

const examples = readExamples();
const released = parse(readFileSync(join(import.meta.dirname, 'released.yaml'), 'utf8')) as Readonly<
  Record<string, Readonly<Record<string, Result>>>
>;
const root = realpathSync(mkdtempSync(join(tmpdir(), 'baton-examples-')));
const variables = bareMachine(root);

beforeEach(() => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  return () => vi.unstubAllEnvs();
});
afterAll(() => rmSync(root, { recursive: true }));

it.for(examples)('%s', async ([name, example]) => {
  const now = await resultOf(packaging, writeExample(root, name, example), example);
  await expect(stringify(now, { lineWidth: 0 })).toMatchFileSnapshot(`snapshots/${name}.txt`);
  const { runsAsIn } = example;
  const promised = runsAsIn === undefined ? {} : { runs: released[name]?.[runsAsIn]?.runs ?? 'not recorded' };
  expect(now).toMatchObject(promised);
});

it('has no snapshot without an example', () => {
  const names = new Set(examples.map(([name]) => `${name}.txt`));
  expect(readdirSync(join(import.meta.dirname, 'snapshots')).filter((file) => !names.has(file))).toEqual([]);
});
