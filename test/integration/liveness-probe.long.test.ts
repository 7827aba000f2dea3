/** The liveness probe for Kubernetes, against real processes in real seconds. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';

const SUSPEND = `process.kill(process.pid, 'SIGSTOP')`;
const blockFor = (ms: number): string =>
  `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms})`;
const directory = mkdtempSync(join(tmpdir(), 'baton-watchdogs-'));
const children: ChildProcessWithoutNullStreams[] = [];

function start(file: string, args: readonly string[]): ChildProcessWithoutNullStreams {
  const child = spawn(file, args);
  children.push(child);
  return child;
}

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(directory, { recursive: true });
});

describe.runIf(process.platform === 'linux').concurrent('outside a supervisor of baton', () => {
  const pipe = join(directory, 'pipe');
  const slowWrite = `child_process.execSync('mkfifo ${pipe}');
    child_process.exec('(sleep 9; head -c 1000000) <${pipe} >/dev/null');
    fs.writeFileSync('${pipe}', Buffer.alloc(1e6))`;

  it.for([
    [0, 'responds', ''],
    [0, 'waits 9 s in a write', slowWrite],
    [1, 'is suspended', SUSPEND],
    [1, 'is deadlocked', blockFor(Infinity)],
  ] as const)(
    'the liveness probe exits with %i if a TLS server %s',
    async ([status, , fault], { expect }) => {
      const server = start(process.execPath, [
        '-e',
        `const server = https.createServer().listen(0, '127.0.0.1', () => { fs.writeSync(1, String(server.address().port)); ${fault} });`,
      ]);
      const port = String(await once(server.stdout, 'data'));
      expect(await once(start('bash', ['deploy/liveness.sh', port, `${server.pid}`]), 'exit')).toEqual([
        status,
        null,
      ]);
    },
  );
});
