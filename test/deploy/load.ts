/** The traffic of test/hosts, from a process on the machines' network. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Failure, Report, TrafficOptions } from '../hosts/traffic.ts';
import { plugIn } from './network.ts';
import { step, type Shell } from './steps.ts';

export class RemoteLoad {
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /** Calls the function `hello` at the hosts that are added. */
  static async onHosts(from: string, ca: string): Promise<RemoteLoad> {
    return RemoteLoad.#start(await plugIn(from), { name: 'hello', ca, perSecond: 50 });
  }

  /**
   * Deploys the function `echo`, and calls it through a Service of Kubernetes, or through the published ports
   * of Compose.
   * @param network the file of a namespace
   * @param addresses `HOST:PORT`, separated by commas
   */
  static async onService(
    network: string,
    operator: Shell,
    addresses: string,
    servername: string,
  ): Promise<RemoteLoad> {
    await operator('baton deploy test/deploy/inside/echo.mjs --name echo');
    const ca = await operator('cat $BATON_CERTS/ca.crt');
    const load = await RemoteLoad.#start(network, { name: 'echo', ca, perSecond: 20, skipsRefusing: true });
    for (const address of addresses.split(',')) await load.add(address, servername);
    return load;
  }

  static async #start(network: string, options: TrafficOptions): Promise<RemoteLoad> {
    const script = fileURLToPath(new URL('inside/load.ts', import.meta.url));
    const node = [process.execPath, script, JSON.stringify(options)];
    const child = spawn('nsenter', [`--net=${network}`, ...node], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      // Linux may share the CPU by session (sched(7), autogroup). Beside the machines' daemons, the load
      // would stall for seconds while pods start, and its handshakes could time out. It still ends with the
      // part's pid namespace.
      detached: true,
    });
    await once(child, 'message');
    return new RemoteLoad(child);
  }

  async #ask<T>(...message: readonly string[]): Promise<T> {
    this.#child.send(message);
    return ((await once(this.#child, 'message')) as [T])[0];
  }

  add(address: string, servername = ''): Promise<void> {
    return this.#ask('add', address, servername);
  }

  remove(address: string): Promise<void> {
    return this.#ask('remove', address);
  }

  /** A step in which no request may fail, and no accepted call may be lost. */
  async without(title: string, work: () => Promise<unknown>): Promise<void> {
    await step(title, work);
    const report = await this.report();
    assert.ok(report.requests > 0 && report.submits > 0, 'there was no load');
    assert.equal(report.failures.length, 0, 'requests failed');
    assert.deepEqual(report.lost, []);
  }

  /** Fetches the result of each accepted call, and prints the figures since the previous report. */
  async report(): Promise<Report> {
    const report = await this.#ask<Report>('report');
    const { requests, submits, slowestMs, failures, lost } = report;
    const failed = (kind: Failure['kind']): number => failures.filter((one) => one.kind === kind).length;
    const lines = [
      `${failed('request')} of ${requests} requests and ${failed('submit')} of ${submits} submits failed, ${lost.length} calls lost, slowest ${slowestMs} ms`,
      ...byReason(failures),
    ];
    process.stdout.write(lines.map((line) => `      ${line}\n`).join(''));
    return report;
  }

  stop(): void {
    this.#child.kill();
  }
}

function byReason(failures: readonly Failure[]): string[] {
  const groups = new Map<string, number[]>();
  for (const { kind, reason, sentAtMs } of failures) {
    const key = `${kind}: ${reason.replace(/"callId":".*?"/, '').slice(0, 200)}`;
    groups.set(key, [...(groups.get(key) ?? []), sentAtMs]);
  }
  const time = (ms = 0): string => new Date(ms).toISOString().slice(11, 23);
  return [...groups].map(
    ([key, times]) => `${times.length} sent from ${time(times[0])} to ${time(times.at(-1))}, ${key}`,
  );
}
