/**
 * Plain servers that take a flood in place of the cluster, and use the CPU time that the cluster used for it.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

/** As many as a flood keeps busy: two data planes, NATS, the leader and a sandbox. */
const SERVERS = 5;
const START_TIMEOUT_MS = 30_000;

export class OutsideLoad {
  readonly origins: string[] = [];
  readonly #servers: ChildProcess[] = [];

  async start(): Promise<void> {
    const program = fileURLToPath(new URL('./plain-server.ts', import.meta.url));
    while (this.#servers.length < SERVERS) {
      // Linux may share the CPU by session (sched(7), autogroup), and each process of the cluster has its
      // own.
      const server = fork(program, { detached: true });
      this.#servers.push(server);
      const [port] = await once(server, 'message', { signal: AbortSignal.timeout(START_TIMEOUT_MS) });
      this.origins.push(`http://127.0.0.1:${Number(port)}`);
    }
  }

  /** Keeps this many cores busy, in addition to the work for requests. */
  use(cores: number): void {
    for (const server of this.#servers) server.send(Math.min(1, Math.max(0, cores / SERVERS)));
  }

  close(): void {
    for (const server of this.#servers) server.kill('SIGKILL');
  }
}
