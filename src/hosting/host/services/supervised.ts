/** The client of supervisor.ts. */
import { closeSync, existsSync, openSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { systemClock } from '../../../os/clock.ts';
import { BatonError } from '../../../lib/errors.ts';
import { holdsWithin } from '../../../lib/waiting.ts';
import type { StartedProcess } from '../../../os/process-identity.ts';
import { logTail, processOf, stopProcess } from '../../processes.ts';
import { LAST_LINES } from '../machine.ts';
import { hostCommand, logsDirectory, STOP_ORDER, type HostPaths } from '../paths.ts';
import type { Service, Services } from './services.ts';

const STOP_GRACE_MS = 30_000;
const POLL_MS = 20;

export interface SupervisorReply {
  readonly pid: number;
  readonly exits: number;
  readonly error?: string;
}

export const serviceDirectory = (paths: HostPaths, service: Service): string =>
  join(logsDirectory(paths), service);

/**
 * The path of a socket has at most 107 bytes (unix(7)), so it leads through a descriptor of the agent's
 * directory.
 */
export function socketPath({ agent }: HostPaths): { readonly path: string; readonly close: () => void } {
  const directory = openSync(agent, 'r');
  return { path: `/proc/self/fd/${directory}/supervisor.sock`, close: () => closeSync(directory) };
}

/** Undefined: no supervisor runs. */
async function ask(paths: HostPaths, request: string): Promise<SupervisorReply | undefined> {
  if (!existsSync(paths.agent)) return undefined;
  const { path, close } = socketPath(paths);
  try {
    const socket = connect(path);
    socket.write(`${request}\n`);
    return JSON.parse(await text(socket)) as SupervisorReply;
  } catch {
    return undefined;
  } finally {
    close();
  }
}

/** Undefined: none runs. */
export async function supervisorPid(paths: HostPaths): Promise<number | undefined> {
  return (await ask(paths, 'status host'))?.pid;
}

export class Supervised implements Services {
  readonly #paths: HostPaths;

  constructor(paths: HostPaths) {
    this.#paths = paths;
  }

  /** The supervisor has no files of its own. */
  install(): Promise<void> {
    return Promise.resolve();
  }

  /** The supervisor exits once all services are stopped. */
  async uninstall(): Promise<void> {
    for (const service of ['host', ...STOP_ORDER] as const)
      if ((await ask(this.#paths, `stop ${service}`)) === undefined)
        await stopProcess(serviceDirectory(this.#paths, service), STOP_GRACE_MS);
    const hasExited = async (): Promise<boolean> => (await supervisorPid(this.#paths)) === undefined;
    await holdsWithin(systemClock, hasExited, { everyMs: POLL_MS, timeoutMs: STOP_GRACE_MS });
  }

  async start(services: readonly Service[]): Promise<void> {
    for (const service of services) await this.#demand('start', service);
  }

  async stop(service: Service): Promise<void> {
    await this.#demand('stop', service);
  }

  async restart(service: Service): Promise<void> {
    await this.#demand('restart', service);
  }

  async reloadNats(): Promise<void> {
    await this.#demand('reload', 'nats');
  }

  processOf(service: Service): Promise<StartedProcess | undefined> {
    return Promise.resolve(processOf(serviceDirectory(this.#paths, service)));
  }

  async exits(service: Service): Promise<number> {
    return (await this.#demand('status', service)).exits;
  }

  lastLines(service: Service): Promise<string> {
    return Promise.resolve(logTail(serviceDirectory(this.#paths, service), LAST_LINES));
  }

  async #demand(operation: string, service: Service): Promise<SupervisorReply> {
    const reply = await ask(this.#paths, `${operation} ${service}`);
    if (reply === undefined)
      throw new BatonError('unavailable', 'this host is not running', {
        hint: `start it with ${hostCommand(this.#paths, 'run')}`,
      });
    if (reply.error !== undefined)
      throw new BatonError('io', `cannot ${operation} ${service}: ${reply.error}`);
    return reply;
  }
}
