/** Plain processes of this host. Nothing keeps them from it but the operating system's users. */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process';
import { rmSync } from 'node:fs';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { processExit, type DescribedExit } from '../../core/model/messages/exit.ts';
import { leftBelow } from '../../core/worker/shared-limit.ts';
import { assert } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import type { SandboxId } from '../../lib/ids.ts';
import { memoryLimits } from '../../os/memory-limits.ts';
import { ensureOwnDirectory } from '../../os/own-directory.ts';
import type { CallRelay } from './call-relay.ts';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import { compileCacheFiles } from './javascript/compile-caches.ts';
import { connectedPorts, type PortUse } from './inspection/connected-ports.ts';
import { accepts } from './start/connecting.ts';
import { Guardian, MARK } from './guardian.ts';
import { isLoopback, listensOnLoopbackAlone } from './inspection/listeners.ts';
import { linkOwnNode } from './commands/own-node.ts';
import type { Command, ListenerHosts, Place, PlaceOptions, PlacePath, Places } from './place.ts';
import { canMakePipes, spawnWithPipes } from './plain-pipes.ts';
import { PortCursor } from './ports.ts';
import { isGroupAlive, pidsBy, send } from './inspection/proc.ts';
import { writeSecretFiles } from './commands/secrets.ts';
import { tightestOf } from './memory/shared-limit-watch.ts';
import { stopGroup } from './stopping.ts';
import type { ChildSignals } from './child-signals.ts';
import { linkVolumes } from '../volumes/links.ts';

const EVERYWHERE = '0.0.0.0';

export class PlainPlaces implements Places {
  readonly isolates = false;
  readonly obstacleToClones = 'its worker has no jails; baton doctor shows what they need';
  readonly isolation: string;
  readonly mark: Readonly<Record<string, string>>;
  readonly host: string | undefined;
  readonly home: string | undefined;
  readonly listenHost: string;
  readonly peers: readonly string[];
  readonly nodePath: string | undefined;
  /** Where a port must be free. */
  readonly portHost: string;
  readonly guardian: Guardian;
  readonly ports: PortCursor;
  readonly #directory: string;
  readonly #relay: CallRelay | undefined;
  #connected: Promise<ReadonlyMap<number, PortUse>> | undefined;
  #processes: Promise<ReadonlyMap<string, readonly number[]>> | undefined;

  constructor(options: PlaceOptions) {
    const { directory, ports, host, listenHost, clock, random, logger } = options;
    this.isolation = options.isolation ?? 'none; programs use the host’s network';
    this.host = host;
    this.home = options.home;
    this.portHost = listenHost ?? EVERYWHERE;
    this.listenHost = host === undefined ? '127.0.0.1' : this.portHost;
    this.guardian = new Guardian({ directory, logger });
    this.ports = new PortCursor(directory, ports, clock, random);
    this.mark = { [MARK]: this.guardian.mark };
    this.#directory = directory;
    this.#relay = options.relay;
    this.peers = [host ?? ''].filter(isIP);
    this.nodePath = linkOwnNode(resolve(directory, 'node-links'));
  }

  leftMiB(): number | undefined {
    const limit = tightestOf(memoryLimits());
    return limit && leftBelow(limit);
  }

  prepare(): Promise<void> {
    return this.guardian.sweepEarlierIncarnations();
  }

  open(): Promise<Place> {
    return Promise.resolve(new PlainPlace(this));
  }

  /** All sandboxes have the host's address, so each gets a port of its own. */
  async callerUrlFor(functionName: string, over: Promise<unknown>): Promise<string | undefined> {
    const listener = await this.#relay?.listen('127.0.0.1', () => functionName);
    void over.then(() => listener?.close());
    return listener?.url;
  }

  programAt(file: string): string {
    return file;
  }

  share(file: string): string {
    return file;
  }

  programDirectory(name: string): PlacePath {
    const path = resolve(this.#directory, name);
    return { inside: path, outside: path };
  }

  directoryOf(artifactDir: string): string {
    return artifactDir;
  }

  secretsOf(sandbox: SandboxId): string {
    return join(this.guardian.memory, sandbox);
  }

  /**
   * Sandboxes that ask in the same turn share one look. One that has begun may miss their latest connections.
   */
  connected(): Promise<ReadonlyMap<number, PortUse>> {
    this.#connected ??= turn().then(() => {
      this.#connected = undefined;
      return connectedPorts('/proc');
    });
    return this.#connected;
  }

  /** By sandbox. Those that are paused in the same turn share one search. */
  processes(): Promise<ReadonlyMap<string, readonly number[]>> {
    this.#processes ??= turn().then(() => {
      this.#processes = undefined;
      return pidsBy((variable) =>
        variable(MARK) === this.guardian.mark ? variable('BATON_SANDBOX') : undefined,
      );
    });
    return this.#processes;
  }

  close(): Promise<void> {
    return this.guardian.release();
  }
}

class PlainPlace implements Place {
  readonly #places: PlainPlaces;
  #child: ChildProcess | undefined;
  #port: number | undefined;
  #isStopping = false;
  #isOver = false;
  /** The directory of its secret files, if it has any. */
  #secrets: string | undefined;
  /** The processes that were stopped besides its process group. Undefined: it is not frozen. */
  #stopped: readonly number[] | undefined;

  constructor(places: PlainPlaces) {
    this.#places = places;
  }

  get workerPort(): number | undefined {
    return this.#port;
  }

  async bring(request: StartRequest): Promise<void> {
    if (request.volumes !== undefined) {
      await linkVolumes(request.artifactDir, request.volumes);
      if (this.#isOver) throw new BatonError('canceled', 'killed during startup');
    }
    if (request.secrets?.some(({ asFile }) => asFile) !== true) return;
    const { sockets, memory } = this.#places.guardian;
    // On macOS, the first contains the second.
    for (const directory of [sockets, memory]) ensureOwnDirectory(directory);
    this.#secrets = this.#places.secretsOf(request.sandbox);
    writeSecretFiles(request, this.#secrets);
  }

  run({ argv, env, cwd, hasChannel, input, isTask }: Command): ChildProcess {
    assert(this.#child === undefined, 'a place has one process');
    const terminal = typeof input === 'object' ? input : undefined;
    // The first terminal that the leader of a new session opens becomes its controlling terminal
    // (credentials(7)).
    const opening = terminal === undefined ? [] : ['/bin/sh', '-c', 'exec "$@" <>"$0"', terminal.path];
    const [file = '', ...args] = this.#places.guardian.wrap([...opening, ...argv]);
    const output = terminal?.slave ?? 'pipe';
    const start = (stdio: StdioOptions): ChildProcess =>
      spawn(file, args, { cwd, env, stdio, detached: true });
    this.#child =
      isTask === true && terminal === undefined && canMakePipes()
        ? spawnWithPipes(input === 'pipe', start)
        : start([
            input === 'pipe' ? 'pipe' : 'ignore',
            output,
            output,
            ...(hasChannel ? ['pipe' as const] : []),
          ]);
    if (this.#child.pid !== undefined) this.#places.guardian.addGroup(this.#child.pid);
    return this.#child;
  }

  socket(sandbox: SandboxId): PlacePath {
    const { sockets } = this.#places.guardian;
    ensureOwnDirectory(sockets);
    const path = join(sockets, sandbox);
    return { inside: path, outside: path };
  }

  async takePort(): Promise<number> {
    if (this.#port !== undefined) return this.#port;
    const port = await this.#places.ports.take(this.#places.portHost);
    if (!this.#isOver) return (this.#port = port);
    this.#places.ports.release(port);
    throw new BatonError('canceled', 'killed during startup');
  }

  async findListener(port: number): Promise<ListenerHosts | undefined> {
    const { host, listenHost, portHost } = this.#places;
    const listensOn = portHost === EVERYWHERE ? '127.0.0.1' : portHost;
    if (await accepts(listensOn, port)) {
      const isReachable = host === undefined || isLoopback(host) || !listensOnLoopbackAlone(port);
      if (isReachable) return { announced: host ?? listensOn, local: listensOn };
      throw new BatonError(
        'trial-failed',
        `the function listens on ${listensOn}:${port}, which other hosts cannot reach, instead of $HOST:$PORT (${listenHost}:${port})`,
      );
    }
    // Some programs listen on `localhost` whatever HOST says, and that may be this address alone. Other hosts
    // cannot reach it.
    const isOnIPv6 = host === undefined && (await accepts('::1', port));
    return isOnIPv6 ? { announced: '[::1]', local: '[::1]' } : undefined;
  }

  async useOf(port: number): Promise<PortUse | undefined> {
    return (await this.#places.connected()).get(port);
  }

  /** Children that left the process group are found by their variables. */
  async freeze(sandbox: SandboxId): Promise<void> {
    this.#stopped = [];
    this.signal('SIGSTOP');
    const processes = await this.#places.processes();
    if (this.#stopped === undefined) return;
    this.#stopped = processes.get(sandbox) ?? [];
    for (const pid of this.#stopped) send(pid, 'SIGSTOP');
  }

  thaw(): void {
    if (this.#stopped === undefined) return;
    this.signal('SIGCONT');
    for (const pid of this.#stopped) send(pid, 'SIGCONT');
    this.#stopped = undefined;
  }

  signal(signal: NodeJS.Signals, children?: ChildSignals): void {
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    if (signal !== 'SIGTERM') return send(-pid, signal);
    if (!this.#isStopping) void stopGroup(pid, () => this.#isOver, children);
    this.#isStopping = true;
  }

  hasProcesses(): boolean {
    const pid = this.#child?.pid;
    return pid !== undefined && isGroupAlive(pid);
  }

  explain(code: number | null, signal: NodeJS.Signals | null): DescribedExit {
    return processExit(code ?? undefined, signal ?? undefined);
  }

  async close(sandbox: SandboxId | undefined): Promise<void> {
    this.#isOver = true;
    this.signal('SIGKILL');
    if (this.#child?.pid !== undefined) this.#places.guardian.deleteGroup(this.#child.pid);
    if (sandbox !== undefined) {
      await this.#places.guardian.sweepSandbox(sandbox);
      const socket = join(this.#places.guardian.sockets, sandbox);
      const { packed, directory } = compileCacheFiles(socket);
      for (const path of [socket, packed, directory]) rmSync(path, { recursive: true, force: true });
    }
    if (this.#secrets !== undefined) rmSync(this.#secrets, { recursive: true, force: true });
    if (this.#port !== undefined) this.#places.ports.release(this.#port);
  }
}
