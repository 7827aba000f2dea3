/**
 * All scenarios, in the order in which they are run.
 *
 * To add a scenario, write a file in this folder and list it here. Its header says which fault it injects,
 * and what must hold. Most scenarios call `siege`, which repeats a fault from ../faults under traffic and
 * runs the standard checks; nats-pause.ts is a short example. A fault of a whole host needs a function in
 * ../faults/hosts.ts and a row in hosts.ts.
 *
 * Run it with `npm run chaos -- --scenario NAME --seed 1`. A run fails if it injected no fault or observed
 * nothing.
 */
import type { AnyScenario } from '../scenario.ts';
import { asyncCalls } from './async.ts';
import { blackout } from './blackout.ts';
import { dataPlaneKill } from './data-plane-kill.ts';
import { edgePause } from './edge-pause.ts';
import { everything } from './everything.ts';
import { hostScenarios } from './hosts.ts';
import { inflight } from './inflight.ts';
import { leaderKill } from './leader-kill.ts';
import { leaderPause } from './leader-pause.ts';
import { followerFlap } from './follower-flap.ts';
import { leaderPartition } from './leader-partition.ts';
import { partialPartition } from './partial-partition.ts';
import { pausedSandboxes } from './paused-sandboxes.ts';
import { sandboxLink } from './sandbox-link.ts';
import { slowLeader } from './slow-leader.ts';
import { slowLink } from './slow-link.ts';
import { workerPartitionHeal } from './worker-partition-heal.ts';
import { membership } from './membership.ts';
import { memory } from './memory.ts';
import { metadata } from './metadata.ts';
import { natsKill } from './nats-kill.ts';
import { natsPause } from './nats-pause.ts';
import { neighbours } from './neighbours.ts';
import { overload } from './overload.ts';
import { recovery } from './recovery.ts';
import { releases } from './releases.ts';
import { runs } from './runs.ts';
import { mixedVersions } from './mixed-versions.ts';
import { rollingRestart } from './rolling-restart.ts';
import { sandboxCrash } from './sandbox-crash.ts';
import { sessions } from './sessions.ts';
import { sickSandboxes } from './sick-sandboxes.ts';
import { workerKill } from './worker-kill.ts';
import { clockSkew } from './clock-skew.ts';
import { dataPlanePartition } from './data-plane-partition.ts';
import { fdExhaustion } from './fd-exhaustion.ts';
import { leaderTransfer } from './leader-transfer.ts';
import { retryStorm } from './retry-storm.ts';
import { largeBodies } from './large-bodies.ts';
import { slowCallers } from './slow-callers.ts';

export const scenarios: readonly AnyScenario[] = [
  metadata,
  membership,
  recovery,
  blackout,
  inflight,
  leaderKill,
  leaderPause,
  leaderTransfer,
  slowLeader,
  natsKill,
  natsPause,
  dataPlaneKill,
  workerKill,
  edgePause,
  sandboxCrash,
  sickSandboxes,
  pausedSandboxes,
  asyncCalls,
  sessions,
  neighbours,
  overload,
  memory,
  releases,
  runs,
  rollingRestart,
  mixedVersions,
  fdExhaustion,
  clockSkew,
  largeBodies,
  slowCallers,
  leaderPartition,
  partialPartition,
  followerFlap,
  slowLink,
  sandboxLink,
  retryStorm,
  dataPlanePartition,
  workerPartitionHeal,
  everything,
  ...hostScenarios,
];
