/** One process of the host whose files are damaged. */
import { readFileSync } from 'node:fs';
import type { Unit } from '../../src/hosting/deployment/site.ts';
import { hostPaths, shellWord, stateDirectory, type HostPaths } from '../../src/hosting/host/paths.ts';
import { Supervised } from '../../src/hosting/host/services/supervised.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';

/** The two leave different files. */
export type Ending = 'killed' | 'stopped';

/** The paths by which the scenario reaches a host's files. */
export const pathsOf = (host: HostMachine): HostPaths => hostPaths(host.fromOutside(host.installation.dir));

export class Victim {
  readonly host: HostMachine;
  readonly unit: Unit;
  /** As the scenario reaches it. */
  readonly directory: string;
  readonly #services: Supervised;
  #logOffset = 0;

  constructor(host: HostMachine, unit: Unit) {
    this.host = host;
    this.unit = unit;
    this.directory = stateDirectory(pathsOf(host), unit);
    this.#services = new Supervised(pathsOf(host));
  }

  /** It stays down until {@link start}. */
  async end(ending: Ending): Promise<void> {
    // The supervisor would stop NATS through its lame duck mode, which takes eight seconds. The process may
    // have exited already.
    await this.host.signalGroup(this.unit, ending === 'killed' ? 'KILL' : 'INT').catch(() => undefined);
    await this.#services.stop(this.unit);
  }

  start(): Promise<void> {
    this.#logOffset = readFileSync(this.host.logPath(this.unit)).length;
    return this.#services.start([this.unit]);
  }

  /** Since {@link start}. */
  get log(): string {
    return readFileSync(this.host.logPath(this.unit)).toString('utf8', this.#logOffset);
  }

  /** On its host, in its directory. */
  async shell(script: string): Promise<void> {
    await this.host.shell(
      `cd ${shellWord(stateDirectory(this.host.installation.paths, this.unit))}; ${script}`,
    );
  }

  /** Runs the command while the process is down. */
  async repair(command: string): Promise<void> {
    await this.end('killed');
    await this.shell(command);
    await this.start();
  }
}
