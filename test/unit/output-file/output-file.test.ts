/** Output of sandboxes outlives their worker, within bounds. */
import { appendFileSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { outputFile } from '../../../src/adapters/output-file/output-file.ts';
import { nodeFiles } from '../../../src/adapters/system/node-files.ts';
import type { LogRecord } from '../../../src/core/model/query.ts';
import { functionUid, sandboxId } from '../../../src/lib/ids.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';

const line = (cursor: number, text: string): LogRecord => ({
  cursor,
  sandbox: sandboxId('s1'),
  uid: functionUid(7),
  wallMs: 1_000 + cursor,
  stream: cursor % 2 === 0 ? 'stderr' : 'stdout',
  text,
});

it('is read as it was written; a line that a crash has cut off costs itself alone', async () => {
  const folder = temporaryDirectory();
  const before = [line(1, 'one\ttab "quoted"'), line(2, 'zwei 🦉')];
  await outputFile(folder).append(before);
  appendFileSync(join(folder, 'output.log'), '\n{"cursor":3,"sand');
  const next = outputFile(folder);
  expect(await next.load()).toEqual(before);
  await next.append([line(4, 'four')]);
  expect(await outputFile(folder).load()).toEqual([...before, line(4, 'four')]);
});

it('is nothing where a worker has not written any yet', async () => {
  expect(await outputFile(temporaryDirectory()).load()).toEqual([]);
});

it('keeps the last lines when there is much', async () => {
  const folder = temporaryDirectory();
  const file = outputFile(folder, nodeFiles, 10_000);
  for (let n = 1; n <= 100; n++) await file.append([line(n, 'x'.repeat(1_000))]);
  const kept = (await outputFile(folder).load()).map(({ cursor }) => cursor);
  expect(kept).toEqual(Array.from({ length: kept.length }, (_, i) => 101 - kept.length + i));
  expect(kept.length).toBeGreaterThanOrEqual(9);
  for (const name of readdirSync(folder))
    expect(statSync(join(folder, name)).size).toBeLessThanOrEqual(10_000);
});
