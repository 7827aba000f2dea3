/** `resize.json`: the state of a resize, so that the next `baton up` can finish it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import type { LocalCluster } from '../../../config/cluster.ts';
import { portField, replicaField } from '../../../config/common.ts';
import { load } from '../../../config/parse.ts';
import { writeAtomically } from '../../../os/atomic-file.ts';
import type { Size } from '../topology.ts';

const FILE = 'resize.json';

export interface Plan {
  /** Undefined: no resize is pending. */
  readonly wanted?: Size | undefined;
  /** The highest number of a removed replica. Raft never accepts a removed id again. */
  readonly lastReplica: number;
  /** The replica that is being added. The log may have it before cluster.json does. */
  readonly joining?: LocalCluster['replicas'][number] | undefined;
  /** Workers that the resize has cordoned. */
  readonly draining: readonly string[];
  /** Removed workers and data planes that the leader may still list. */
  readonly retired: readonly string[];
}

const count = z.int().min(0);
const schema: z.ZodType<Plan> = z.strictObject({
  wanted: z
    .strictObject({ replicas: count.optional(), dataPlanes: count.optional(), workers: count.optional() })
    .optional(),
  lastReplica: count,
  joining: z.strictObject({ id: replicaField, grpc: portField, http: portField }).optional(),
  draining: z.array(z.string()),
  retired: z.array(z.string()),
});

export function loadPlan(directory: string): Plan {
  const path = join(directory, FILE);
  return existsSync(path) ? load(() => schema, path) : { lastReplica: 0, draining: [], retired: [] };
}

export function updatePlan(directory: string, change: Partial<Plan>): void {
  const plan = { ...loadPlan(directory), ...change };
  writeAtomically(join(directory, FILE), `${JSON.stringify(plan, null, 2)}\n`);
}

export const isResizePending = (directory: string): boolean => loadPlan(directory).wanted !== undefined;
