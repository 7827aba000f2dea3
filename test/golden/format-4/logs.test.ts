/**
 * The log files of a worker of release 0.4 (test/fixtures/format-4) give the lines that the release reported.
 */
import { readdirSync } from 'node:fs';
import { extname, join } from 'node:path';
import { expect, it } from 'vitest';
import { OutputFiles } from '../../../src/adapters/output-file/output-file.ts';
import { NO_FILTER, type LogQuery, type LogReply } from '../../../src/core/model/messages/query.ts';
import { LogSearch } from '../../../src/core/worker/log-search.ts';
import { functionUid, sandboxId, type FunctionUid } from '../../../src/lib/ids.ts';
import { FORMAT_4, type Line } from '../../fixtures/format-4/written.ts';
import { copyOf } from '../stored.ts';

const STATE = join(FORMAT_4.cluster, 'w1', 'state');
const { functions, lines, writtenMs } = FORMAT_4.reported;

const uidOf = (name: string): FunctionUid =>
  functionUid(functions.find((one) => one.name === name)?.uid ?? 0);

/** As a worker starts, at the time of the last write. */
async function openFiles(): Promise<OutputFiles> {
  const files = new OutputFiles(copyOf(STATE), { maxMiB: 16, maxAgeMs: 86_400_000 });
  await files.crashes.begin(writtenMs, Number.MAX_SAFE_INTEGER);
  await files.load();
  await files.tidy(writtenMs);
  return files;
}

async function read(files: OutputFiles, query: Partial<LogQuery>): Promise<LogReply> {
  const search = new LogSearch({ uid: functionUid(0), sandbox: '', after: 0, limit: 1_000, ...query });
  await files.search(search, () => false);
  return search.reply();
}

function recordsWhere(isWanted: (line: Line) => boolean): object[] {
  return lines
    .filter(isWanted)
    .map(({ function: name, wallMs, revision, sandbox, stream, callId, text }) => ({
      uid: uidOf(name),
      wallMs,
      revision,
      sandbox,
      stream,
      callId,
      text,
    }));
}

it('has a closed segment with its index, and an open one', () => {
  const names = readdirSync(join(STATE, 'output', `${uidOf('jobs')}`));
  expect(names.map((name) => extname(name)).toSorted()).toEqual(['.index', '.json', '.log', '.log']);
});

it.each(['jobs', 'hooks'])('finds the lines of %s by its uid and by its name', async (name) => {
  const files = await openFiles();
  const records = recordsWhere((line) => line.function === name);
  expect(records).not.toEqual([]);
  expect((await read(files, { uid: uidOf(name) })).lines).toMatchObject(records);
  expect((await read(files, { prefix: name })).lines).toMatchObject(records);
});

it('finds each line by the indexed words: its call id, its sandbox and its revision', async () => {
  const files = await openFiles();
  for (const { function: name, callId, sandbox, revision } of lines) {
    const ofCall = await read(files, { filter: { ...NO_FILTER, callId } });
    expect(ofCall.lines).toMatchObject(recordsWhere((line) => line.callId === callId));
    const ofSandbox = await read(files, { sandbox: sandboxId(sandbox) });
    expect(ofSandbox.lines).toMatchObject(recordsWhere((line) => line.sandbox === sandbox));
    const ofRevision = await read(files, { uid: uidOf(name), filter: { ...NO_FILTER, revision } });
    expect(ofRevision.lines).toMatchObject(
      recordsWhere((line) => line.function === name && line.revision === revision),
    );
  }
});

it('reports the purge and the crash, and no other loss', async () => {
  const { discarded } = await read(await openFiles(), {});
  expect(discarded).toMatchObject([{ reason: 'purged', uid: uidOf('hooks'), lines: 2 }, { reason: 'crash' }]);
  // The files were copied while the worker ran, which counts as a second crash. The period begins with the
  // first.
  expect(discarded[1]?.fromMs).toBeLessThan(lines[0]?.wallMs ?? 0);
});
