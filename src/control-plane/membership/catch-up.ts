/**
 * The task of a replica that has no vote yet, because it started empty or is a learner, a newly added member.
 * Raft copies the log to it. This file fetches the artifacts that its state names, and reports to Raft when
 * they are complete, which the vote requires. It also logs why the replica still waits. control-plane.ts
 * starts it.
 */
import { RECOVERY_PAGE } from '../../api/resources/problems/replica-problems.ts';
import { memberOf } from '../../core/raft/membership.ts';
import type { RaftStatus } from '../../core/raft/types.ts';
import { explain } from '../../lib/errors.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Artifacts } from '../artifacts/artifacts.ts';
import type { ControlPlanePorts, MemberAddress } from '../config.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';
import { secretsKeyFault } from '../replica-checks.ts';
import type { Replica } from '../replica.ts';
import { addressOf } from './members.ts';

const RETRY_MS = 500;
/** A reason is logged only once it has lasted this long. Most waits are shorter, and need no log line. */
const FIRST_LOG_MS = 2_000;
const LOG_EVERY_MS = 60_000;

type Ports = Pick<ControlPlanePorts, 'clock' | 'logger' | 'cipher'>;

/** Runs until the replica has a vote, or is stopped or removed. It never rejects. */
export async function catchUp(
  self: MemberAddress,
  replica: Replica,
  artifacts: Artifacts,
  ports: Ports,
): Promise<void> {
  const { clock, logger } = ports;
  const raft = replica.driver();
  let last = { reason: '', logAtMs: 0 };
  while (!replica.isStopped && !raft.status().voter && !raft.status().isRemoved) {
    const { appliedIndex } = raft.state;
    const problem =
      wrongAddress(self, raft.status()) ??
      missingKey(replica, ports) ??
      (await fetchArtifacts(replica, artifacts));
    if (problem === undefined) raft.artifactsReady(appliedIndex);
    const reason = problem ?? unrepairedDamage(raft) ?? reasonOf(self, raft.status());
    if (reason !== last.reason) last = { reason, logAtMs: clock.now() + FIRST_LOG_MS };
    if (clock.now() >= last.logAtMs) {
      logger.warn({}, `this replica has no vote yet: ${reason}`);
      last.logAtMs = clock.now() + LOG_EVERY_MS;
    }
    await sleep(clock, RETRY_MS);
  }
}

/**
 * Fetches the missing artifacts. It returns the problem, or undefined if no missing one can be on another
 * member.
 */
async function fetchArtifacts(replica: Replica, artifacts: Artifacts): Promise<string | undefined> {
  try {
    const missing = await artifacts.holdAll(replica.driver().state.artifacts());
    return missing.length === 0
      ? undefined
      : `cannot fetch ${missing.length} artifacts from the other replicas`;
  } catch (error) {
    return `cannot fetch artifacts: ${explain(error)}`;
  }
}

/**
 * Returns the problem if a learner was added with another HTTP address than its own. Replicas accept only a
 * member's address as the source of an artifact, so every upload would fail while this one leads.
 */
function wrongAddress(self: MemberAddress, { membership }: RaftStatus): string | undefined {
  const added = memberOf(membership, self.id);
  if (added?.isLearner !== true || added.http === addressOf(self).http) return undefined;
  return `it was added with --http ${added.http}, which is not its address under members; run ${addCommand(self)}`;
}

function addCommand(self: MemberAddress): string {
  const { id, grpc, http } = addressOf(self);
  return `baton replica add ${id} --grpc ${grpc} --http ${http}`;
}

/**
 * Returns the problem if a learner lacks the key for secrets. A new voter may lead next, and must then
 * deliver secrets.
 */
function missingKey(replica: Replica, ports: Ports): string | undefined {
  const { membership, id } = replica.driver().status();
  if (memberOf(membership, id)?.isLearner !== true) return undefined;
  const fault = secretsKeyFault(replica.driver().state, ports);
  return fault && `${fault}; copy the key file for secrets from another replica`;
}

function unrepairedDamage(raft: RaftDriver): string | undefined {
  if (raft.damagedLog === undefined || raft.status().leader !== '') return undefined;
  return `its log was damaged, and is in ${raft.damagedLog}; if no other replica can lead, see ${RECOVERY_PAGE}`;
}

function reasonOf(self: MemberAddress, { leader, awaited, term }: RaftStatus): string {
  if (leader === '' && term === 0 && awaited.length > 0)
    return `no response from ${awaited.join(', ')}; start them, or if it is new in a running cluster, run ${addCommand(self)}`;
  if (leader === '') return `no leader has contacted it; if it is new, run ${addCommand(self)}`;
  return awaited.length > 0
    ? `no response from ${awaited.join(', ')}; start or remove them`
    : 'it is copying the log';
}
