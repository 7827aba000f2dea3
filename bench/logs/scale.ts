/** Searches without a match in a worker's files, at two sizes. No cluster takes part. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { OutputFiles } from '../../src/adapters/output-file/output-file.ts';
import { NO_FILTER, type LogFilter } from '../../src/core/model/messages/query.ts';
import { LogSearch } from '../../src/core/worker/log-search.ts';
import { functionUid, sandboxId } from '../../src/lib/ids.ts';
import { limits } from '../../src/lib/limits.ts';
import { rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { ratioOf, type Row } from './row.ts';
import { MIB } from '../../src/lib/quantities.ts';

const FUNCTIONS = 4;
const LINES_PER_BATCH = 1_900;
const TEXT = 'the quick brown fox jumps over it '.repeat(30);
const SEARCHES: Readonly<Record<string, Partial<LogFilter>>> = {
  text: { contains: 'the ledger does not balance' },
  'call id': { callId: '5c1e0a7d92b34f6688a1c0de' },
};

/**
 * Or only the smaller store would be read from memory. `iflag=nocache` drops the clean pages of a file
 * (dd(1)).
 */
function dropFromPageCache(directory: string): void {
  execFileSync('sync', ['--file-system', directory]);
  const drop = ['dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none'];
  execFileSync('find', [directory, '-type', 'f', '-exec', ...drop, ';']);
}

export async function measureScale(bench: Bench, mib: number): Promise<Row[]> {
  const directory = join(bench.directory, 'scale');
  const open = async (): Promise<OutputFiles> => {
    const files = new OutputFiles(directory, { maxMiB: 11 * mib, maxAgeMs: limits.logAgeMs });
    await files.load();
    return files;
  };
  let cursor = 0;
  const measureAt = async (size: number): Promise<Row[]> => {
    bench.say(`filling ${size} MiB`);
    const writer = await open();
    for (let batch = 0; writer.bytes < size * MIB; batch++) {
      const uid = functionUid(1 + (batch % FUNCTIONS));
      const line = { uid, sandbox: sandboxId(`s${uid}`), stream: 'stdout', text: TEXT } as const;
      const lines = Array.from({ length: LINES_PER_BATCH }, () => {
        const callId = (++cursor).toString(16).padStart(24, 'a');
        return { cursor, callId, wallMs: Date.now(), ...line };
      });
      await writer.append({ uid, name: `f${uid}`, lines });
    }
    await writer.close();
    const files = await open();
    dropFromPageCache(directory);
    const rows: Row[] = [];
    for (const [name, filter] of Object.entries(SEARCHES)) {
      const startMs = performance.now();
      const query = { uid: functionUid(0), sandbox: '', after: 0, limit: 1 } as const;
      await files.search(new LogSearch({ ...query, filter: { ...NO_FILTER, ...filter } }), () => false);
      rows.push({ name: `search by ${name}`, value: Math.round(performance.now() - startMs), unit: 'ms' });
    }
    return [...rows, { name: 'memory of the process', value: rssMiB(process.pid), unit: 'MiB' }];
  };
  const small = await measureAt(mib);
  const large = await measureAt(10 * mib);
  return small.flatMap((row, at) => {
    const value = large[at]?.value ?? 0;
    return [
      { ...row, name: `${row.name}, ${mib} MiB` },
      { ...row, name: `${row.name}, ${10 * mib} MiB`, value },
      { name: `${row.name}, ratio`, value: ratioOf(value, row.value), unit: '×' },
    ];
  });
}
