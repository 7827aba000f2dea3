/**
 * A server with its own Node, whose download takes seconds. Its only sandbox is on the victim, and each fault
 * gets a new line of code.
 */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { ProcessLog } from '../histories/process-log.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import type { Functions } from './functions.ts';
import type { HostStage } from './stage.ts';

const NAME = 'server';

export class NodeServer {
  readonly #stage: HostStage;
  readonly #functions: Functions;
  readonly #problems: string[] = [];
  readonly #replacedMs: number[] = [];
  #version = 0;
  #artifact = '';

  constructor(stage: HostStage, functions: Functions) {
    this.#stage = stage;
    this.#functions = functions;
  }

  /** Returns when another host has the code too. */
  async deployOn(victim: HostMachine): Promise<void> {
    const stage = this.#stage;
    const { testbed, api } = stage;
    const directory = join(testbed.directory, NAME);
    cpSync(process.execPath, join(directory, 'bin/node'), { force: false });
    const handler = `(_, response) => response.end('${++this.#version}')`;
    writeFileSync(
      join(directory, 'server.js'),
      `require('http').createServer(${handler}).listen(process.env.PORT);`,
    );
    await this.#functions.confineTo([victim]);
    await testbed.baton(['deploy', directory, '--set', 'min=1', '--', './bin/node', 'server.js']);
    await this.#functions.confineTo(testbed.hosts);
    this.#artifact = (await api.call('getFunction', { name: NAME })).spec?.artifact ?? '';
    await stage.until('a second host has the server’s code', () =>
      testbed.othersThan(victim).some((host) => this.#hasFetched(host, true)),
    );
    await stage.until(`the server runs only on ${victim.worker}`, async () => {
      const { rows } = await api.call('listSandboxes', {});
      const workers = rows.flatMap((row) => (row.function === NAME ? row.worker : [])).join();
      return workers === victim.worker || new Obstacle(workers);
    });
  }

  /** Sends one request, right after the victim was lost. It never rejects. */
  async callWithout(victim: HostMachine): Promise<void> {
    const { testbed, chronicle } = this.#stage;
    const others = testbed.othersThan(victim);
    const beganMs = chronicle.now();
    const { failure, body } = await this.#stage.request(others[0] ?? victim, `/function/${NAME}`);
    this.#replacedMs.push(Math.round(chronicle.now() - beganMs));
    if (body !== `${this.#version}`)
      this.#problems.push(`without ${victim.name}: ${failure || 'an old version'}`);
    for (const host of others)
      if (this.#hasFetched(host, false)) this.#problems.push(`a start on ${host.name} waited for a download`);
  }

  judge(): Verdict {
    return verdict(
      this.#replacedMs.length === 0 ? ['the Node server was never called'] : this.#problems,
      `the Node server was replaced without a download, in ${this.#replacedMs.join(', ')} ms`,
    );
  }

  #hasFetched(host: HostMachine, isBackground: boolean): boolean {
    return new ProcessLog(host.logPath('worker'))
      .read()
      .filter(({ message, fields }) => message === 'artifact unpacked' && fields['digest'] === this.#artifact)
      .some(({ fields }) => fields['isBackground'] === isBackground);
  }
}
