import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import type { SandboxSpec } from '../../../src/core/model/function.ts';
import { progressOf, type StartingProgram } from '../../../src/sandbox/process/start/program-start.ts';

const LISTEN = `const server = net.createServer().listen(0, '127.0.0.1', () => console.log(String(server.address().port)));`;

it.runIf(process.platform === 'linux')(
  'a program that listens just too late is not told to listen elsewhere',
  async () => {
    const id = randomUUID();
    const program = spawn(process.execPath, ['-e', LISTEN], { env: { BATON_SANDBOX: id } });
    onTestFinished(() => void program.kill());
    const port = Number(String(await once(program.stdout, 'data')));
    const starting = { lifecycle: { id }, port } as unknown as StartingProgram;
    expect(progressOf(starting, {} as SandboxSpec, '127.0.0.1')).toBe(
      'has only just begun to listen on $HOST:$PORT, and did not respond',
    );
  },
);
