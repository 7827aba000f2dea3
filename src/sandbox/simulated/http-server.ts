/** Answers for simulated sandboxes: each has a socket. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import type { SandboxId } from '../../lib/ids.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import { Responder } from './responder.ts';
import type { SimulatedServer } from './simulated.ts';

interface Listening {
  readonly responder: Responder;
  readonly listener: Server;
  /** Called if the sandbox is killed before its socket listens. */
  readonly abandon: () => void;
}

/** Prefix of the folder of sockets; the process id follows. */
const PREFIX = 'baton-sim-';
const OWNED = /^baton-sim-(\d+)-/;

/** Removes sockets of processes that were killed. */
function sweep(base: string): void {
  for (const name of readdirSync(base)) {
    const pid = OWNED.exec(name)?.[1];
    if (pid === undefined || isAlive(Number(pid))) continue;
    try {
      rmSync(join(base, name), { recursive: true, force: true });
    } catch {
      // It belongs to another user.
    }
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

export function simulatedHttpServer(): SimulatedServer {
  const base = tmpdir().length > 20 ? '/tmp' : tmpdir();
  sweep(base);
  const directory = mkdtempSync(join(base, `${PREFIX}${process.pid}-`));
  const listening = new Map<SandboxId, Listening>();
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  process.once('exit', remove);

  const open = (request: StartRequest): Promise<SandboxAddress> => {
    const { sandbox } = request;
    const responder = new Responder(request);
    const listener = createServer((socket) => responder.serve(socket));
    const path = join(directory, sandbox);
    return new Promise((resolve, reject) => {
      const abandon = (): void => reject(new BatonError('canceled', 'killed during startup'));
      listening.set(sandbox, { responder, listener, abandon });
      listener.once('error', (cause) => {
        reject(new BatonError('io', `cannot listen on ${path}`, { fields: { path }, cause }));
      });
      listener.listen(path, () => resolve(`unix:${path}`));
    });
  };

  const close = (sandbox: SandboxId): void => {
    const found = listening.get(sandbox);
    if (found === undefined) return;
    listening.delete(sandbox);
    found.listener.close();
    found.abandon();
    found.responder.close();
  };

  return {
    open,
    isBusy: (sandbox) => listening.get(sandbox)?.responder.isBusy === true,
    close,
    closeAll() {
      for (const sandbox of listening.keys()) close(sandbox);
      process.off('exit', remove);
      remove();
      return Promise.resolve();
    },
  };
}
