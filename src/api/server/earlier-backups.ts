/**
 * Finds out whether a command line before 0.11 has verified its backup (docs/internals/backup-format.md#when-a-backup-counts).
 *
 * It sends neither its release nor a confirmation. But those of 0.8 to 0.10 ask for the volumes as soon as they have read the file back,
 * and exit if they cannot read it. So that request stands for the confirmation.
 */
import type { Clock } from '../../ports/system.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { AwaitVerification } from '../methods/call.ts';
import type { UnaryMethod } from '../methods/types.ts';

/** Of all those command lines, which bundle the library. Later ones put `baton` before it. */
const USER_AGENT = 'grpc-node-js/1.14.7';
/** They download a backup with this HTTP/2 receive window. Other programs with the same library have its default of 64 KiB. */
const WINDOW_BYTES = 8_388_608;
/** A client may make these calls on a new connection, before those of its command. */
const OPENING: ReadonlySet<UnaryMethod> = new Set(['getReplica', 'getCluster']);
/** The client syncs the file and computes its checksum. */
const VERIFY_MS = 30_000;
const VERIFIED_BYTES_PER_MS = 5_000;
const MAX_UNVERIFIED = 16;

export interface GrpcCaller {
  readonly userAgent: string;
  readonly authorization: string;
  /** The address and the port of its connection. */
  readonly peer: string;
}

interface Unverified {
  readonly client: string;
  readonly untilMs: number;
  readonly onVerified: () => Promise<void>;
  /** The connections of other commands, from the same machine and with the same token. */
  readonly others: Set<string>;
}

const clientOf = ({ peer, authorization }: GrpcCaller): string =>
  `${peer.replace(/:\d+$/, '')} ${authorization}`;

export class EarlierBackups {
  readonly #clock: Pick<Clock, 'now'>;
  /** Oldest first. */
  #unverified: readonly Unverified[] = [];

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** @param windowBytes of the caller's connection @returns undefined if the caller is no such command line */
  verificationBy(caller: GrpcCaller, windowBytes: number | undefined): AwaitVerification | undefined {
    if (caller.userAgent !== USER_AGENT || windowBytes !== WINDOW_BYTES) return undefined;
    return (bytes, onVerified) => {
      const untilMs = this.#clock.now() + VERIFY_MS + bytes / VERIFIED_BYTES_PER_MS;
      const added = { client: clientOf(caller), untilMs, onVerified, others: new Set<string>() };
      this.#unverified = [...this.#unverified, added].slice(-MAX_UNVERIFIED);
    };
  }

  get isWaiting(): boolean {
    return this.#unverified.length > 0;
  }

  /** Call it before each unary call is served, so that the backup counts when its command exits. */
  async noteCall(caller: GrpcCaller, method: UnaryMethod, request: unknown): Promise<void> {
    this.#unverified = this.#unverified.filter(({ untilMs }) => untilMs > this.#clock.now());
    if (caller.userAgent !== USER_AGENT || OPENING.has(method)) return;
    const own = this.#unverified.filter(
      ({ client, others }) => client === clientOf(caller) && !others.has(caller.peer),
    );
    if (!asksForVolumes(method, request)) return own.forEach(({ others }) => others.add(caller.peer));
    const verified = own.at(-1);
    this.#unverified = this.#unverified.filter((one) => one !== verified);
    await verified?.onVerified();
  }
}

function asksForVolumes(method: UnaryMethod, request: unknown): boolean {
  return method === 'getStatus' && (request as api.GetStatusRequest).quick === true;
}
