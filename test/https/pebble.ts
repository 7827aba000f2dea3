/**
 * Pebble, Let's Encrypt's test authority, and its name server. Neither contacts anything but the addresses
 * that a test gives it.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../src/os/clock.ts';
import { until } from '../../src/lib/waiting.ts';
import { issue, newAuthority, type Issued } from '../../src/tls/authority.ts';

export const hasPebble: boolean =
  spawnSync('sh', ['-c', 'command -v pebble && command -v curl']).status === 0;

export interface PebbleOptions {
  /** Its own address. */
  readonly host: string;
  /** For ACME, Pebble's management, the name server, and the name server's management. */
  readonly ports: readonly number[];
  /** Where it validates challenges. */
  readonly httpPort: number;
  readonly validitySeconds?: number;
  /** The key id and the HMAC key of the external account binding that it demands. */
  readonly binding?: readonly [string, string];
  /** Precedes each command, to enter a network namespace. */
  readonly prefix?: readonly string[];
}

export class Pebble {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'baton-pebble-'));
  /** Verifies the directory. */
  readonly caFile: string = join(this.dir, 'ca.crt');
  readonly directory: string;
  readonly resolver: string;
  /** The certificate of the directory. */
  tls: Issued = { cert: '', key: '' };
  log = '';
  readonly #options: PebbleOptions;
  #pebble: ChildProcess | undefined;
  #nameServer: ChildProcess | undefined;

  private constructor(options: PebbleOptions) {
    this.#options = options;
    this.directory = `https://${this.#address(0)}/dir`;
    this.resolver = this.#address(2);
  }

  static async open(options: PebbleOptions): Promise<Pebble> {
    const pebble = new Pebble(options);
    await pebble.#prepare();
    await pebble.start();
    return pebble;
  }

  #address(index: number): string {
    return `${this.#options.host}:${this.#options.ports[index]}`;
  }

  async #prepare(): Promise<void> {
    const { host, httpPort, validitySeconds, binding } = this.#options;
    const authority = await newAuthority('directory');
    this.tls = await issue(authority, { id: 'pebble', role: 'replica', hosts: [host] });
    const [certificate, privateKey] = [join(this.dir, 'tls.crt'), join(this.dir, 'tls.key')];
    writeFileSync(this.caFile, authority.cert);
    writeFileSync(certificate, this.tls.cert);
    writeFileSync(privateKey, this.tls.key);
    const pebble = {
      ...{
        listenAddress: this.#address(0),
        managementListenAddress: this.#address(1),
        certificate,
        privateKey,
      },
      ...{ httpPort, tlsPort: httpPort, certificateValidityPeriod: validitySeconds ?? 7_776_000 },
      ...(binding && {
        externalAccountBindingRequired: true,
        externalAccountMACKeys: Object.fromEntries([binding]),
      }),
    };
    writeFileSync(join(this.dir, 'pebble.json'), JSON.stringify({ pebble }));
    const off = ['-http01=', '-https01=', '-tlsalpn01=', '-defaultIPv4=', '-defaultIPv6='];
    this.#nameServer = this.#spawn([
      'pebble-challtestsrv',
      ...off,
      '-dns01',
      this.resolver,
      '-management',
      this.#address(3),
    ]);
  }

  /** A restarted Pebble has a new root, and no accounts. @param rejectedNonces percent */
  async start(rejectedNonces = 5): Promise<void> {
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: `${rejectedNonces}` };
    this.#pebble = this.#spawn(
      ['pebble', '-config', join(this.dir, 'pebble.json'), '-dnsserver', this.resolver],
      env,
    );
    await this.root();
  }

  stop(): Promise<void> {
    return kill(this.#pebble);
  }

  /** Verifies the certificates that it issues. */
  root(): Promise<string> {
    return this.#curl('--cacert', this.caFile, `https://${this.#address(1)}/roots/0`);
  }

  /** Replaces the host's A records. */
  async point(host: string, ...addresses: readonly string[]): Promise<void> {
    await this.#curl('-d', JSON.stringify({ host }), `http://${this.#address(3)}/clear-a`);
    await this.#curl('-d', JSON.stringify({ host, addresses }), `http://${this.#address(3)}/add-a`);
  }

  /** Since it was opened. */
  get orders(): number {
    return this.log.match(/Added order "/g)?.length ?? 0;
  }

  async close(): Promise<void> {
    await Promise.all([this.stop(), kill(this.#nameServer)]);
    rmSync(this.dir, { recursive: true, force: true });
  }

  #spawn(command: readonly string[], env: object = {}): ChildProcess {
    const [file = '', ...args] = [...(this.#options.prefix ?? []), ...command];
    const child = spawn(file, args, { env: { PATH: process.env['PATH'], ...env } });
    for (const output of [child.stdout, child.stderr])
      output.on('data', (bytes: Buffer) => (this.log += String(bytes)));
    return child;
  }

  /** Repeats the request until the server is up. */
  #curl(...request: readonly string[]): Promise<string> {
    const [file = '', ...args] = [
      ...(this.#options.prefix ?? []),
      'curl',
      '-sf',
      '--noproxy',
      '*',
      ...request,
    ];
    const attempt = (): string | undefined => {
      const { status, stdout } = spawnSync(file, args, { encoding: 'utf8' });
      return status === 0 ? stdout : undefined;
    };
    return until(systemClock, attempt, { everyMs: 100, timeoutMs: 60_000, what: 'Pebble' });
  }
}

async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.kill('SIGKILL') === true) await once(child, 'exit');
}
