/**
 * A program that serves one file of its artifact. Its code is in its command, so it also starts from damaged
 * files, and serves them.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { WRONG_BYTES } from '../verifiers/hosts.ts';
import type { HostStage } from './stage.ts';

const SERVER = `http.createServer((_, response) => response.end(fs.readFileSync('page.txt'))).listen(process.env.PORT)`;
const COMMAND = ['node', '-e', SERVER];

/** Several blocks of the disk. */
const textOf = (version: number): string => `${version} is the version of this page\n`.repeat(1_000);

export class Page {
  readonly #stage: HostStage;
  #latest = 0;
  #acknowledged = 0;

  constructor(stage: HostStage) {
    this.#stage = stage;
  }

  /** Deploys the next version. */
  async deploy(): Promise<void> {
    const { testbed } = this.#stage;
    const version = ++this.#latest;
    const directory = join(testbed.directory, 'page');
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'page.txt'), textOf(version));
    await testbed.baton([
      'deploy',
      directory,
      '--set',
      'min=3',
      '--set',
      'placement=round-robin',
      '--',
      ...COMMAND,
    ]);
    this.#acknowledged = version;
  }

  /**
   * Any whole version is right, since a data plane that has just booted serves its stored routes.
   * @returns the failure, or an empty text
   */
  async read(via: HostMachine): Promise<string> {
    return this.#read(via, 'page', 1);
  }

  /**
   * Starts the stored version as a new function. It must be the last acknowledged one, or later.
   * @returns the failure, or an empty text
   */
  async readStored(via: HostMachine): Promise<string> {
    const { api } = this.#stage;
    const name = `page-${this.#latest}-${via.name}`;
    const { spec } = await api.call('getFunction', { name: 'page' });
    const copy = { name, runtime: 'program', artifact: spec?.artifact, command: COMMAND };
    await api.putFunction(copy, { ifGeneration: undefined, trial: false });
    const failure = await this.#read(via, name, this.#acknowledged);
    await api.deleteFunction(name);
    return failure || this.#read(via, 'page', this.#acknowledged);
  }

  async #read(via: HostMachine, name: string, oldest: number): Promise<string> {
    const { failure, body } = await this.#stage.request(via, `/function/${name}`);
    if (failure !== '') return `${failure} at ${via.name}`;
    const version = Number.parseInt(body, 10);
    if (body !== textOf(version)) return `${WRONG_BYTES} (${body.length})`;
    return version >= oldest ? '' : `version ${version}, although ${oldest} was acknowledged`;
  }
}
