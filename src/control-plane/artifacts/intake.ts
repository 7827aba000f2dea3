/**
 * Handles an upload on the replica that receives it. That replica, the source, stores the artifact, and then
 * has the leader copy it to a majority (upload.ts). Two sound replicas complete an upload, whatever is wrong
 * with the third. In the rules for that, a disk is sick if it is slow or has failed:
 *
 *   AI1  A fault of the receiving replica is an `io` error that names it, and the client then tries its
 *        next replica.
 *   AI2  A leader hands over if it cannot store an artifact that a follower has stored, or if no follower
 *        can fetch one from it.
 *   AI3  A replica whose disk is sick, lacks room for an upload or has just failed to store one relays it
 *        to another, so one address is enough.
 */
import type { LeaderView, MemberView, RelayUpload } from '../../api/server/backend.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import type { Digest, ReplicaId } from '../../lib/ids.ts';
import type { StoredArtifact } from '../../ports/artifact-store.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import { describeSickness, placeOf } from '../raft/sickness.ts';
import type { Replica } from '../replica.ts';
import { transferMs, type Artifacts } from './artifacts.ts';
import { replicateByLeader, unless } from './upload.ts';

export const ARTIFACT_TIMEOUT_MS = 30_000;
/**
 * After a failed write, a replica relays uploads to another for this long. The regular test of its disk may
 * pass meanwhile, because a disk with room for that small write may have none for an artifact.
 */
const RELAY_FOR_MS = 60_000;

interface UploadParts {
  readonly self: MemberView;
  readonly replica: Replica;
  readonly artifacts: Artifacts;
  readonly leader: () => LeaderView;
  readonly noLeader: () => BatonError;
}

export class ArtifactIntake {
  readonly #config: ControlPlaneConfig;
  readonly #ports: ControlPlanePorts;
  readonly #parts: UploadParts;
  #relaysUntilMs = 0;

  constructor(config: ControlPlaneConfig, ports: ControlPlanePorts, parts: UploadParts) {
    this.#config = config;
    this.#ports = ports;
    this.#parts = parts;
  }

  async upload(
    content: AsyncIterable<Uint8Array>,
    expected: Digest | undefined,
    relay?: RelayUpload,
    expectedBytes = 0,
  ): Promise<StoredArtifact> {
    const substitute = this.#canStore(expectedBytes) ? undefined : this.#substitute();
    if (relay === undefined || substitute === undefined) return this.#store(content, expected);
    return relay(substitute, content, expected).catch((error: unknown) => {
      // The other replica has failed too, so this disk may be the better one by now.
      if (isBatonError(error, 'io')) this.#relaysUntilMs = 0;
      throw error;
    });
  }

  /** Whether this replica's disk can take an upload. If not, the replica relays it (AI3). */
  #canStore(bytes: number): boolean {
    const { clock, artifacts } = this.#ports;
    if (this.#sickDisk() !== undefined || clock.now() < this.#relaysUntilMs) return false;
    return bytes === 0 || bytes < (artifacts.space()?.freeBytes ?? Number.POSITIVE_INFINITY);
  }

  /** Returns the replica to relay to: the leader, or else another reachable replica. */
  #substitute(): MemberView | undefined {
    const { replica, self } = this.#parts;
    const leader = this.#parts.leader();
    if (leader.kind === 'other') return leader.member;
    const raft = replica.driver();
    return raft.members.find(({ id }) => id !== self.id && raft.status().reachable.includes(id));
  }

  async #store(content: AsyncIterable<Uint8Array>, expected: Digest | undefined): Promise<StoredArtifact> {
    const { clock, peers } = this.#ports;
    const { self, artifacts, leader, noLeader } = this.#parts;
    // baton's own client sends a digest, and repeats an upload that is refused. Another client may not, so a
    // sick disk does not refuse an upload without a digest.
    const refusal = (): BatonError | undefined => (expected === undefined ? undefined : this.#sickDisk());
    const stored = await unless(clock, () => artifacts.put(content, expected), refusal).catch(
      (error: unknown) => {
        if (!isBatonError(error, 'io')) throw error;
        this.#relaysUntilMs = clock.now() + RELAY_FOR_MS;
        throw this.#ownFault(error.message);
      },
    );
    // The timeout covers two transfers: the leader fetches the artifact, and then another replica does.
    const timeoutMs = ARTIFACT_TIMEOUT_MS + 2 * transferMs(stored.bytes);
    await replicateByLeader(clock, this.#config.commitTimeoutMs, {
      leader,
      noLeader,
      replicate: () => this.replicate(stored.digest, self.http),
      ask: ({ http }) => peers.askToReplicate(http, stored.digest, self.http, timeoutMs),
    }).catch((error: unknown) => {
      throw isBatonError(error, 'timeout')
        ? this.#ownFault(`the artifact did not reach the leader: ${error.message}`)
        : error;
    });
    return stored;
  }

  /** Copies an artifact from its source to a majority. Only the leader may call this. */
  async replicate(digest: Digest, sourceHttp: string): Promise<void> {
    const { replica, artifacts } = this.#parts;
    replica.leading();
    await artifacts.replicate(digest, sourceHttp).catch((error: unknown) => {
      if (isBatonError(error, 'io')) throw this.#afterFailedWrite(error, sourceHttp);
      throw isBatonError(error, 'no-quorum') ? this.#afterFailedCopies(error) : error;
    });
    // A later leader may have changed the voters meanwhile, without this artifact.
    await replica.driver().readIndex();
  }

  /**
   * Hands leadership to the source if possible, and returns the error (AI2). After `not-leader`, the source
   * asks the next leader.
   */
  #afterFailedWrite({ message }: BatonError, sourceHttp: string): BatonError {
    const raft = this.#parts.replica.driver();
    const source = raft.members.filter(({ http }) => http === sourceHttp).map(({ id }) => id);
    const isReplaced = raft.status().role !== 'leader' || raft.failedWork('disk', source);
    return this.#ownFault(message, isReplaced ? 'not-leader' : 'io');
  }

  /**
   * Hands leadership over if transfers have failed to several replicas that respond to heartbeats, because
   * the leader is then the likely cause (AI2). It returns the error for the client.
   */
  #afterFailedCopies(error: BatonError): BatonError {
    const raft = this.#parts.replica.driver();
    const silent = error.fields['missing'] as readonly ReplicaId[];
    const live = raft.status().reachable.filter((id) => silent.includes(id));
    if (live.length < 2 || !raft.failedWork('links', live)) return error;
    return this.#ownFault(`the artifact cannot be sent to ${live.join(' and ')}`);
  }

  /** Returns an error that names this replica, after which the client tries its next one (AI1). */
  #ownFault(message: string, code: 'io' | 'not-leader' = 'io'): BatonError {
    const { replica, self } = this.#parts;
    return new BatonError(code, `${placeOf(replica.driver(), self.id)}: ${message}`, {
      hint: 'check that host, and see baton status',
    });
  }

  /**
   * Returns the refusal of a follower whose disk is slow or has failed. A leader never refuses, so one
   * replica accepts uploads even if all disks are slow.
   */
  #sickDisk(): BatonError | undefined {
    const { disk } = this.#ports;
    const { replica, self, leader } = this.#parts;
    const isSick = disk !== undefined && (disk.isSlow || disk.hasFailed) && leader().kind === 'other';
    if (!isSick) return undefined;
    const cause = describeSickness(replica.driver(), self.id, 'disk');
    // Clients repeat the upload after this code.
    return new BatonError('not-leader', `the artifact was not stored: ${cause}`, { hint: 'upload it again' });
  }
}
