/**
 * The hosts and proxies of the browser benchmark. Each host is a network namespace on a switch that is
 * connected to nothing else.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NETWORK, Switch } from '../../../cluster/testbed/hosts/switch.ts';
import { TestHost } from '../../../cluster/testbed/hosts/test-host.ts';
import { siteCertificates } from '../../../cluster/testbed/site-certificates.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { explain } from '../../../src/lib/errors.ts';
import { Obstacle, until } from '../../../src/lib/waiting.ts';
import type { Bench } from '../../lib/program.ts';
import { DOMAIN, visit, type Front } from './h2load.ts';
import type { Reference } from './references.ts';

const SHOP_PORT = 3_000;

/** `sandbox`: where the shop runs, as seen from the proxy. */
export interface Proxy extends Front {
  readonly name: string;
  readonly sandbox: 'same host' | 'other host';
  /** The processes that handle its requests, without the shop. */
  readonly pids: readonly number[];
}

interface Host {
  readonly address: string;
  readonly prefix: readonly string[];
}

export class Stage {
  readonly #bench: Bench;
  readonly #directory: string;
  readonly #switch = new Switch();
  #hosts = 0;

  constructor(bench: Bench) {
    this.#bench = bench;
    this.#directory = join(bench.directory, 'browser');
  }

  async open(): Promise<void> {
    // The users of jails pass through it.
    chmodSync(this.#bench.directory, 0o711);
    mkdirSync(this.#path('shop'), { recursive: true });
    copyFileSync(new URL('shop.js', import.meta.url), this.#path('shop/shop.mjs'));
    writeFileSync(this.#path('shop/package.json'), JSON.stringify({ scripts: { start: 'node shop.mjs' } }));
    const { key, chainOf } = await siteCertificates();
    writeFileSync(this.#path('site.key'), key);
    writeFileSync(this.#path('site.crt'), chainOf(0));
    this.#bench.atEnd(() => this.#switch.close());
    await this.#switch.open();
  }

  /** A cluster of two hosts. The second joins after the deployment, so the only sandbox is on the first. */
  async startBaton(name: string, program: string): Promise<Proxy[]> {
    const near = await this.#addHost();
    const first = this.#install(near, program);
    const { workerToken } = await first.init('--data-planes', '1');
    await first.json('cert', 'set', '--cert', this.#path('site.crt'), '--key', this.#path('site.key'));
    await first.json(
      'deploy',
      this.#path('shop'),
      '--name=shop',
      `--set=routes=${DOMAIN}`,
      '--min=1',
      '--max=1',
    );
    const far = await this.#addHost();
    const second = this.#install(far, program);
    await second.join(first, workerToken, '--data-planes', '1');
    const proxyAt = (
      { address, prefix }: Host,
      host: TestHost,
      sandbox: Proxy['sandbox'],
    ): Promise<Proxy> => {
      const pids = [host.pids()['data-plane'], first.pids().worker].filter((pid) => pid !== undefined);
      return untilServing({ name, sandbox, address: `${address}:443`, prefix, pids });
    };
    return [await proxyAt(near, first, 'same host'), await proxyAt(far, second, 'other host')];
  }

  /** They reach the shop without TLS, also from the other host. */
  async startReferences(references: readonly Reference[]): Promise<Proxy[]> {
    const near = await this.#addHost();
    const far = await this.#addHost();
    this.#spawn(near, [`PORT=${SHOP_PORT}`, process.execPath, 'shop/shop.mjs']);
    const proxies: Proxy[] = [];
    for (const { name, port, prepare } of references) {
      const command = prepare(this.#directory, port, `${near.address}:${SHOP_PORT}`);
      for (const host of [near, far]) {
        const sandbox = host === near ? 'same host' : 'other host';
        const pids = [this.#spawn(host, command)];
        proxies.push(
          await untilServing({
            name,
            sandbox,
            address: `${host.address}:${port}`,
            prefix: host.prefix,
            pids,
          }),
        );
      }
    }
    return proxies;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  async #addHost(): Promise<Host> {
    const address = `${NETWORK}.${++this.#hosts}`;
    const network = await this.#switch.plugIn(address);
    // The system's file may prefer P-384, which would slow only the handshakes of OpenSSL.
    return { address, prefix: ['nsenter', `--net=${network}`, 'env', 'OPENSSL_CONF=/dev/null'] };
  }

  #install({ address, prefix }: Host, program: string): TestHost {
    const host = new TestHost(this.#path(address), address, { prefix, program, isolation: 'jail' });
    this.#bench.atEnd(async () => {
      await host.stop();
    });
    return host;
  }

  /** @param command may begin with variables @returns its pid */
  #spawn({ prefix }: Host, command: readonly string[]): number {
    const cwd = this.#directory;
    const [file = '', ...args] = [...prefix, `XDG_CONFIG_HOME=${cwd}`, `XDG_DATA_HOME=${cwd}`, ...command];
    // In a session of its own, like baton's processes: Linux may divide the CPU by sessions.
    const child = spawn(file, args, { cwd, detached: true, stdio: 'ignore' });
    const closed = once(child, 'close');
    this.#bench.atEnd(async () => {
      child.kill();
      await closed;
    });
    return child.pid ?? 0;
  }
}

function untilServing(proxy: Proxy): Promise<Proxy> {
  const attempt = (): Promise<Proxy | Obstacle> =>
    visit(proxy, { path: '/small', connections: 1, isOnce: true }, 0).then(
      () => proxy,
      (error: unknown) => new Obstacle(`${proxy.name}: ${explain(error)}`),
    );
  return until(systemClock, attempt, { everyMs: 250, timeoutMs: 30_000 });
}
