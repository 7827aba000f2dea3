/**
 * The agent's copies of the data planes' listening sockets
 * (docs/internals/adr/0064-the-agent-keeps-the-ports.md). It accepts no connection on them. Adjacent releases
 * exchange these messages, and ignore unknown ones:
 *
 *   take ADDRESS     asks for a socket. The reply `socket ADDRESS` has it, if there is one
 *   keep ADDRESS     has a socket on which the data plane listens
 *   up               the data plane has started
 *   secret HEX       from the agent: for the keys of TLS session tickets
 *
 *   PK1  a socket stays open while a process that uses it runs;
 *   PK2  after the exit of the last data plane that was up, all stay open until the next one is up, for a
 *        limited time. A start that fails does not extend that time.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, closeSync, rmSync } from 'node:fs';
import { limits } from '../../../lib/limits.ts';
import { DescriptorChannel } from '../../../os/descriptor-channel.ts';
import { pauseFileOf } from '../../../os/agent-ports.ts';

/** Whoever gets the secret can decrypt the recorded TLS 1.2 sessions of this period. */
const SECRET_MS = 86_400_000;
/** Far more than a host's data planes need. */
const MAX_SOCKETS = 64;

interface Timer {
  cancel(): void;
}

interface User {
  readonly channel: DescriptorChannel;
  readonly addresses: Set<string>;
  isUp: boolean;
}

export interface KeeperOptions {
  readonly path: string;
  /** The group of the data planes; undefined: they have the agent's user. */
  readonly gid: number | undefined;
  readonly clock: { after(ms: number, run: () => void): Timer };
  readonly onGivenUp: (addresses: readonly string[]) => void;
  /** Gets all addresses whenever a data plane that has started may have changed them. */
  readonly onServed?: (addresses: readonly string[]) => void;
}

const portOf = (address: string): string | undefined => address.split(':').at(-1);

export class PortKeeper {
  readonly #options: KeeperOptions;
  readonly #stopListening: () => void;
  /** Descriptors by address. */
  readonly #sockets = new Map<string, number>();
  readonly #users = new Set<User>();
  /**
   * Runs after the exit of the last data plane. Until it ends, all sockets stay open for the next one (PK2).
   */
  #waiting: Timer | undefined;
  #secret = '';
  #rotation: Timer | undefined;

  /** @throws if it cannot listen, or koffi is not installed */
  constructor(options: KeeperOptions) {
    const { path, gid } = options;
    this.#options = options;
    // An upgrade that was killed has left it.
    rmSync(pauseFileOf(path), { force: true });
    this.#stopListening = DescriptorChannel.listen(path, (fd) => this.#admit(fd));
    if (gid !== undefined) chownSync(path, -1, gid);
    chmodSync(path, gid === undefined ? 0o600 : 0o660);
    this.#rotateSecret();
  }

  close(): void {
    this.#stopListening();
    this.#rotation?.cancel();
    for (const { channel } of this.#users) channel.close();
    this.#users.clear();
    this.release();
  }

  /** Closes the sockets that no data plane uses. @returns their addresses */
  release(): string[] {
    this.#waiting?.cancel();
    this.#waiting = undefined;
    return this.#closeUnused([...this.#sockets.keys()]);
  }

  #admit(fd: number): void {
    const channel = new DescriptorChannel(fd, {
      onMessage: (text, socket) => this.#receive(user, text, socket),
      onEnd: () => this.#onExit(user),
    });
    const user: User = { channel, addresses: new Set(), isUp: false };
    this.#users.add(user);
    channel.send(`secret ${this.#secret}`);
  }

  #receive(user: User, text: string, fd: number | undefined): void {
    const [kind, address = ''] = text.split(' ');
    if (fd !== undefined) {
      const isNew = kind === 'keep' && !this.#sockets.has(address) && this.#sockets.size < MAX_SOCKETS;
      if (isNew) this.#sockets.set(address, fd);
      else closeSync(fd);
    }
    if (this.#sockets.has(address)) user.addresses.add(address);
    if (kind === 'take') {
      // After a change of the listening host, the previous socket would block the port.
      if (!this.#sockets.has(address))
        this.#closeUnused([...this.#sockets.keys()].filter((other) => portOf(other) === portOf(address)));
      user.channel.send(`socket ${address}`, this.#sockets.get(address));
    } else if (kind === 'up') {
      user.isUp = true;
      this.release();
    }
    if (user.isUp) this.#options.onServed?.([...this.#sockets.keys()]);
  }

  #onExit(user: User): void {
    const { clock, onGivenUp } = this.#options;
    this.#users.delete(user);
    if (user.isUp && ![...this.#users].some(({ isUp }) => isUp))
      this.#waiting = clock.after(limits.agentPortsMs, () => onGivenUp(this.release()));
    else if (this.#waiting === undefined) this.release();
  }

  /** Closes the sockets that no running process uses (PK1). */
  #closeUnused(addresses: readonly string[]): string[] {
    const unused = addresses.filter((one) => ![...this.#users].some((user) => user.addresses.has(one)));
    for (const [address, fd] of this.#sockets) {
      if (!unused.includes(address)) continue;
      closeSync(fd);
      this.#sockets.delete(address);
    }
    return unused;
  }

  #rotateSecret(): void {
    this.#secret = randomBytes(32).toString('hex');
    for (const { channel } of this.#users) channel.send(`secret ${this.#secret}`);
    this.#rotation = this.#options.clock.after(SECRET_MS, () => this.#rotateSecret());
  }
}
