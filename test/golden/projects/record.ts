/**
 * Records in released.yaml what an earlier release does with the examples:
 *   npx tsx test/golden/projects/record.ts RELEASE CHECKOUT
 * The checkout needs that release's sources and a node_modules.
 */
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parse, stringify } from 'yaml';
import type * as Files from '../../../src/packaging/package-function.ts';
import type * as Packaging from '../../../src/packaging/package-path.ts';
import {
  artifactOf,
  bareMachine,
  portable,
  readExamples,
  resultOf,
  writeExample,
  type Example,
  type Result,
} from './example.ts';

const RELEASED = join(import.meta.dirname, 'released.yaml');
const [release = '', checkout = ''] = process.argv.slice(2);

async function releasedResult(path: string, example: Example): Promise<Result> {
  const withPlans = resolve(checkout, 'src/packaging/package-path.ts');
  if (existsSync(withPlans)) return resultOf((await import(withPlans)) as typeof Packaging, path, example);
  // 0.3 had no plans and no builds, and of the keys only the command.
  const { command = [], ...others } = (example.keys ?? {}) as { command?: readonly string[] };
  if (Object.keys(others).length > 0) return { refused: `no such key: ${Object.keys(others).join()}` };
  const module = resolve(checkout, 'src/packaging/package-function.ts');
  const { packageFunction } = (await import(module)) as typeof Files;
  return portable(path, async () => {
    const packaged = await packageFunction(path, command);
    return artifactOf(packaged, packaged.artifact.subarray(0, packaged.artifact.length));
  });
}

const before = parse(readFileSync(RELEASED, 'utf8')) as Record<string, Record<string, Result>>;
const after: typeof before = {};
const root = realpathSync(mkdtempSync(join(tmpdir(), 'baton-examples-')));
Object.assign(process.env, bareMachine(root));
for (const [name, example] of readExamples())
  after[name] = {
    ...before[name],
    [release]: await releasedResult(writeExample(root, name, example), example),
  };
writeFileSync(RELEASED, stringify(after, { lineWidth: 0, aliasDuplicateObjects: false }));
rmSync(root, { recursive: true });
