/** The clock of this process' role. Its wall time is the cluster's. */
import { hostname } from 'node:os';
import { systemClock } from '../../os/clock.ts';
import { ClusterTime } from '../../core/clock/cluster-time.ts';
import type { Clock } from '../../ports/system.ts';

export const clusterTime: ClusterTime = new ClusterTime(systemClock, hostname());
export const clusterClock: Clock = { ...systemClock, wall: clusterTime.wall };
