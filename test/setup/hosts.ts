/**
 * Hosts of `baton host` on this machine: each has a directory and a loopback address, and runs with
 * `--no-systemd`.
 */
import { randomInt } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create } from 'tar';
import { copyOwnFiles } from '../../src/hosting/host/releases/package-copy.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { SERVICES, TestHost, type HostOptions } from '../../cluster/testbed/hosts/test-host.ts';

export * from '../../cluster/testbed/hosts/test-host.ts';

/** The ports of hosts are fixed, so each group has a loopback network of its own. */
export class TestHosts {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'baton-hosts-'));
  readonly all: TestHost[] = [];
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;

  add(options: HostOptions = {}): TestHost {
    const number = this.all.length + 1;
    const address = options.address ?? `${this.#network}.${number}`;
    const host = new TestHost(join(this.dir, `host-${number}`), address, options);
    this.all.push(host);
    return host;
  }

  /** A tarball of this build, as `npm pack` writes it. @param change may edit its files */
  async pack(change?: (directory: string) => void): Promise<string> {
    const cwd = mkdtempSync(join(this.dir, 'package-'));
    mkdirSync(join(cwd, 'package'));
    copyOwnFiles(packageRoot(), join(cwd, 'package'));
    change?.(join(cwd, 'package'));
    await create({ cwd, file: `${cwd}.tgz`, gzip: { level: 1 } }, ['package']);
    return `${cwd}.tgz`;
  }

  /** For the report of a failed test. */
  logs(): string {
    const of = (host: TestHost): string[] => [
      `== ${host.address}\n${host.output}`,
      ...SERVICES.map((service) => `== ${host.address} ${service}\n${host.log(service)}`),
    ];
    return this.all.flatMap(of).join('\n');
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map((host) => host.kill()));
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}
