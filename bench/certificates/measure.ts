/** Starts the data planes without their cluster, in turns, so that a busy machine affects both alike. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { connect, createSecureContext, type SecureContext } from 'node:tls';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { systemClock } from '../../src/os/clock.ts';
import { roleFlags } from '../../src/os/role-flags.ts';
import { sleep, until } from '../../src/lib/waiting.ts';
import { median } from '../lib/figures.ts';
import { cpuUs, rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import { hostOf } from '../../cluster/testbed/site-certificates.ts';
import type { Subject } from './fill.ts';

export interface Row {
  readonly certificates: number;
  /** Until the first verified handshake. */
  readonly startMs: number;
  /** Until the data plane is idle: it parses its certificates in the background. */
  readonly parsedMs: number;
  readonly handshakeUs: number;
  readonly memoryMiB: number;
}

const HANDSHAKES = 300;
/** Coprime with usual counts, so that no name repeats. */
const STRIDE = 7_919;
const IDLE_US_PER_SECOND = 30_000;

class Running {
  readonly subject: Subject;
  readonly starts: number[] = [];
  readonly handshakes: number[] = [];
  readonly #context: SecureContext;
  #child: ChildProcess | undefined;
  #count = 0;

  constructor(subject: Subject) {
    this.subject = subject;
    this.#context = createSecureContext({ ca: subject.ca });
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  async start(): Promise<void> {
    const beganMs = performance.now();
    this.#child = spawn(
      process.execPath,
      [
        '--no-warnings',
        ...roleFlags('data-plane'),
        batonProgram(),
        'data-plane',
        '--config',
        this.subject.config,
      ],
      { stdio: 'ignore' },
    );
    await until(
      systemClock,
      () =>
        this.#handshake().then(
          () => true,
          () => false,
        ),
      { everyMs: 5, timeoutMs: 60_000 },
    );
    this.starts.push(performance.now() - beganMs);
  }

  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'exit');
  }

  /** @returns how long it took */
  async untilIdle(): Promise<number> {
    for (const beganMs = performance.now(); ;) {
      const [beforeUs, atMs] = [cpuUs(this.pid), performance.now()];
      await sleep(systemClock, 1_000);
      if (cpuUs(this.pid) - beforeUs < IDLE_US_PER_SECOND) return atMs - beganMs;
    }
  }

  async measureHandshakes(): Promise<void> {
    const beforeUs = cpuUs(this.pid);
    for (let i = 0; i < HANDSHAKES; i++) await this.#handshake();
    this.handshakes.push((cpuUs(this.pid) - beforeUs) / HANDSHAKES);
  }

  async #handshake(): Promise<void> {
    const { port, certificates } = this.subject;
    const servername = hostOf((this.#count++ * STRIDE) % certificates);
    const socket = connect({ host: '127.0.0.1', port, servername, secureContext: this.#context });
    await once(socket, 'secureConnect');
    await once(socket.end().resume(), 'close');
  }
}

export async function measure(bench: Bench, subjects: readonly Subject[], rounds: number): Promise<Row[]> {
  const all = subjects.map((subject) => new Running(subject));
  for (const one of all) bench.atEnd(() => one.stop());
  bench.say('timing starts');
  for (let round = 0; round < rounds; round++)
    for (const one of all) await one.start().finally(() => one.stop());
  for (const one of all) await one.start();
  bench.say('waiting until all certificates are parsed');
  const parsed = await Promise.all(all.map((one) => one.untilIdle()));
  bench.say('timing handshakes');
  for (let round = 0; round <= rounds; round++) for (const one of all) await one.measureHandshakes();
  return all.map(({ subject, starts, handshakes, pid }, i) => ({
    certificates: subject.certificates,
    startMs: median(starts),
    parsedMs: parsed[i] ?? 0,
    // The first round warms up the code.
    handshakeUs: median(handshakes.slice(1)),
    memoryMiB: rssMiB(pid),
  }));
}
