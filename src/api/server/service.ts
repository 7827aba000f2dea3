/**
 * The service layer of the public API. gRPC and HTTP/JSON call the same methods with the same messages. A replica that does not lead forwards
 * calls that need the leader, at most once.
 *
 * The leader looks up named tokens, so that a new or revoked one counts at once on every replica (docs/internals/adr/0028-the-leader-checks-tokens.md).
 * A `secret` is that of a named token; undefined: the caller has all rights.
 */
import { ROOT, type ApiToken } from '../../core/model/token.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { digest, type Digest } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock, Timer } from '../../ports/system.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { hashOfSecret } from './access.ts';
import type { ControlPlaneBackend, MemberView } from './backend.ts';
import { encodeBackup } from '../resources/backup-file.ts';
import { beginBackup, restore } from './backup-service.ts';
import { ClusterService } from './cluster-service.ts';
import { unauthorized } from '../errors.ts';
import { FunctionService } from './function-service.ts';
import type { ApiMethods, ReplyOf, RequestOf } from '../methods.ts';
import { demandRight, type Caller } from './rights.ts';
import { createToken, revokeToken, tokenView } from './token-service.ts';

/** Calls another replica, with the caller's secret or else as a replica. */
export type Forward = (
  member: MemberView,
  method: keyof ApiMethods,
  request: unknown,
  timeoutMs: number,
  secret?: string,
) => Promise<unknown>;

type Handlers = {
  readonly [M in keyof ApiMethods]: (request: RequestOf<M>, by: ApiToken) => ReplyOf<M> | Promise<ReplyOf<M>>;
};

export interface ServiceOptions {
  readonly pid: number;
  readonly version: string;
  /** How long a call may wait for a leader. */
  readonly leaderWaitMs: number;
  readonly peerTimeoutMs: number;
}

const FORWARD_TIMEOUT_MS = 60_000;
/** Long enough for the answer of a leader that stepped down to arrive first. */
const LOOK_EVERY_MS = 100;
const RETRY_MS = 20;
/** How long a stream may go on after its token was revoked. */
const CHECK_EVERY_MS = 250;

/** Methods that change the replicated state. A retry needs the same request id. */
const MUTATIONS: ReadonlySet<keyof ApiMethods> = new Set([
  'putFunction',
  'routeFunction',
  'rollbackFunction',
  'deleteFunction',
  'createToken',
  'revokeToken',
  'restore',
]);

export class ApiService {
  readonly #backend: ControlPlaneBackend;
  readonly #forward: Forward;
  readonly #clock: Clock;
  readonly #options: ServiceOptions;
  readonly methods: Handlers;

  constructor(backend: ControlPlaneBackend, forward: Forward, clock: Clock, options: ServiceOptions) {
    this.#backend = backend;
    this.#forward = forward;
    this.#clock = clock;
    this.#options = options;
    const functions = new FunctionService(backend);
    const cluster = new ClusterService(backend, functions, {
      ...options,
      askReplica: (member) => forward(member, 'getReplica', {}, options.peerTimeoutMs),
    });
    this.methods = {
      getReplica: () => cluster.replica(),
      getStatus: (request, by) => cluster.status(request, by),
      putFunction: (request, by) => functions.put(request, by),
      routeFunction: (request, by) => functions.route(request, by),
      rollbackFunction: (request, by) => functions.rollback(request, by),
      deleteFunction: (request, by) => functions.delete(request, by),
      getFunction: (request, by) => functions.get(request, by),
      listFunctions: (request, by) => functions.list(request, by),
      listSandboxes: (request, by) => cluster.sandboxes(request, by),
      listEvents: (request, by) => cluster.events(request, by),
      setCordon: (request, by) => cluster.cordon(request, by),
      drainWorker: (request, by) => cluster.drain(request, by),
      getDrain: (request, by) => cluster.drainOf(request, by),
      transferLeadership: (request, by) => cluster.transfer(request, by),
      getLogs: (request, by) => cluster.logs(request, by),
      listWorkers: (request) => cluster.workers(request),
      listDataPlanes: () => ({ rows: cluster.dataPlanes() }),
      getCaller: (_request, by) => tokenView(by),
      createToken: (request, by) => createToken(backend.tokens, request, by),
      listTokens: async () => ({ rows: (await backend.tokens.list()).map(tokenView) }),
      revokeToken: (request, by) => revokeToken(backend.tokens, request, by),
      noteUpload: (request) => {
        backend.tokens.noteUpload(request.prefix, digest(request.digest));
        return {};
      },
      beginBackup: (_request, by) => beginBackup(backend, by),
      restore: (request, by) => restore(backend, request, by),
    };
  }

  /**
   * For what a replica shows of itself, which matters most when the leader is gone: then its own copy of the tokens decides.
   * @throws BatonError `unauthorized`
   */
  async identify(secret: string): Promise<Caller> {
    const leader = this.#backend.leader();
    try {
      if (leader.kind === 'self') return await this.#find(secret);
      if (leader.kind === 'other')
        return (await this.#forward(
          leader.member,
          'getCaller',
          {},
          this.#options.peerTimeoutMs,
          secret,
        )) as Caller;
    } catch (error) {
      if (!isBatonError(error) || error.code === 'unauthorized') throw error;
    }
    // A token that is unknown here may be new.
    return this.#backend.tokens.findHere(hashOfSecret(secret)) ?? this.#caller(secret);
  }

  async #caller(secret: string | undefined): Promise<Caller> {
    return secret === undefined ? ROOT : ((await this.call('getCaller', {}, false, secret)) as Caller);
  }

  /** On the leader. */
  async #find(secret: string): Promise<ApiToken> {
    const token = await this.#backend.tokens.find(hashOfSecret(secret));
    if (token === undefined) throw unauthorized();
    return token;
  }

  /** Resolves once a majority of replicas has stored the artifact. */
  async upload(
    content: AsyncIterable<Uint8Array>,
    expected: Digest | undefined,
    isImage: boolean,
    secret: string | undefined,
  ): Promise<api.Artifact> {
    const by = await this.#caller(secret);
    demandRight(by, 'uploadArtifact');
    const stored = await this.#backend.uploadArtifact(this.#untilRevoked(content, secret), expected, isImage);
    if (by.prefix !== '') await this.call('noteUpload', { digest: stored.digest, prefix: by.prefix }, false);
    return { digest: stored.digest, bytes: stored.bytes };
  }

  /** The file of a backup, from this replica. It has all that was acknowledged before the call. */
  async *backup(secret: string | undefined): AsyncGenerator<Uint8Array> {
    const { index } = await this.call('beginBackup', {}, false, secret);
    yield* this.#untilRevoked(encodeBackup(this.#backend.backups.read(index)), secret);
  }

  async *#untilRevoked(
    pieces: AsyncIterable<Uint8Array>,
    secret: string | undefined,
  ): AsyncGenerator<Uint8Array> {
    let checkedMs = this.#clock.now();
    for await (const piece of pieces) {
      if (this.#clock.now() - checkedMs >= CHECK_EVERY_MS) {
        await this.#caller(secret);
        checkedMs = this.#clock.now();
      }
      yield piece;
    }
    await this.#caller(secret);
  }

  /**
   * Runs a method here or on the leader. `forwarded`: another replica forwarded the call, so it is not forwarded again.
   * @throws BatonError `no-leader` after the wait, naming the replicas that were not heard; `outcome-unknown` if a leader was lost that may
   *   have accepted the request
   */
  async call<M extends keyof ApiMethods>(
    method: M,
    request: RequestOf<M>,
    forwarded: boolean,
    secret?: string,
  ): Promise<ReplyOf<M>> {
    let isLost = false;
    try {
      return await this.#call(method, request, forwarded, secret, () => (isLost = true));
    } catch (error) {
      const isDenied = (['no-leader', 'not-leader', 'disconnected'] as const).some((code) =>
        isBatonError(error, code),
      );
      if (!isLost || !isDenied || forwarded || !MUTATIONS.has(method)) throw error;
      throw new BatonError('outcome-unknown', 'the leader was lost before it answered', {
        hint: 'try again with the same request id',
        cause: error,
      });
    }
  }

  /** @param onLost called if a leader that had the request was lost or stepped down: the request may have taken effect */
  async #call<M extends keyof ApiMethods>(
    method: M,
    request: RequestOf<M>,
    forwarded: boolean,
    secret: string | undefined,
    onLost: () => void,
  ): Promise<ReplyOf<M>> {
    const isLaterPage = 'pageToken' in request && (request.pageToken ?? '') !== '';
    if (
      method === 'getReplica' ||
      (method === 'getStatus' && !isLaterPage && this.#backend.leader().kind === 'none')
    ) {
      const by = secret === undefined ? ROOT : await this.identify(secret);
      return this.methods[method](request, { ...ROOT, ...by });
    }
    const deadline = this.#clock.now() + this.#options.leaderWaitMs;
    for (;;) {
      const leader = this.#backend.leader();
      if (leader.kind === 'self' && !MUTATIONS.has(method)) return this.#run(method, request, secret);
      if (leader.kind !== 'self' && forwarded)
        throw new BatonError('not-leader', `replica ${this.#backend.self.id} does not lead`);
      if (leader.kind !== 'none') {
        try {
          return leader.kind === 'self'
            ? await this.#run(method, request, secret)
            : ((await this.#forwardWhileItLeads(leader.member, method, request, secret)) as ReplyOf<M>);
        } catch (error) {
          // The leader stepped down or was lost. The next leader can be asked too: a mutation has a request id.
          const mayRetry = isBatonError(error, 'not-leader') || isBatonError(error, 'disconnected');
          if (mayRetry) onLost();
          if (!mayRetry || forwarded || this.#clock.now() >= deadline) throw error;
        }
      }
      if (this.#clock.now() >= deadline) throw this.#noLeader();
      await new Promise<void>((resolve) => void this.#clock.after(RETRY_MS, resolve));
    }
  }

  /** On the leader. */
  async #run<M extends keyof ApiMethods>(
    method: M,
    request: RequestOf<M>,
    secret: string | undefined,
  ): Promise<ReplyOf<M>> {
    const by = secret === undefined ? ROOT : await this.#find(secret);
    demandRight(by, method);
    const reply = await this.methods[method](request, by);
    if (method === 'transferLeadership') await this.#tellSuccessor(secret);
    return reply;
  }

  /** Events are read from the new leader. A transfer to itself changes nothing there, and leaves the event with the token's name. */
  async #tellSuccessor(secret: string | undefined): Promise<void> {
    const leader = this.#backend.leader();
    if (leader.kind !== 'other') return;
    const { peerTimeoutMs } = this.#options;
    for (const deadline = this.#clock.now() + peerTimeoutMs; this.#clock.now() < deadline;) {
      try {
        await this.#forward(
          leader.member,
          'transferLeadership',
          { to: leader.member.id },
          peerTimeoutMs,
          secret,
        );
        return;
      } catch (error) {
        // Until its first entry is applied it refuses. Other failures do not undo the transfer.
        if (!isBatonError(error, 'not-leader')) return;
      }
      await new Promise<void>((resolve) => void this.#clock.after(RETRY_MS, resolve));
    }
  }

  /** Fails as `disconnected` once another replica leads: a host without power never closes the connection. */
  async #forwardWhileItLeads(
    member: MemberView,
    method: keyof ApiMethods,
    request: unknown,
    secret: string | undefined,
  ): Promise<unknown> {
    const timeoutMs = method === 'putFunction' ? limits.imageDeploymentMs : FORWARD_TIMEOUT_MS;
    const answer = this.#forward(member, method, request, timeoutMs, secret);
    // A change of leadership is the purpose of this call, which must not be repeated.
    if (method === 'transferLeadership') return answer;
    let timer: Timer | undefined;
    const overtaken = new Promise<never>((_resolve, reject) => {
      const look = (): void => {
        const leader = this.#backend.leader();
        const isOther = leader.kind === 'self' || (leader.kind === 'other' && leader.member.id !== member.id);
        if (isOther) reject(new BatonError('disconnected', `replica ${member.id} does not lead any more`));
        else timer = this.#clock.after(LOOK_EVERY_MS, look);
      };
      timer = this.#clock.after(LOOK_EVERY_MS, look);
    });
    try {
      return await Promise.race([answer, overtaken]);
    } finally {
      timer?.cancel();
    }
  }

  #noLeader(): BatonError {
    const { reachable, nonVoters } = this.#backend.raft();
    const missing = this.#backend.members.map(({ id }) => id).filter((id) => !reachable.includes(id));
    const why = [
      missing.length > 0 ? `not heard lately: ${missing.join(', ')}` : '',
      nonVoters.length > 0 ? `without a vote until they have caught up: ${nonVoters.join(', ')}` : '',
    ].filter((text) => text !== '');
    return new BatonError('no-leader', `no replica leads${why.length > 0 ? ` (${why.join('; ')})` : ''}`, {
      fields: { missing, nonVoters },
      hint: why.length > 0 ? 'start the missing replicas' : 'an election is under way; try again',
    });
  }
}
