/** The fields that this folder may write (../editing.ts). */
import type { Editable } from '../editing.ts';
import type { TaskTables } from './tables.ts';
import type { ProcessRecord, TaskNode } from './task-node.ts';

export function edit(owned: TaskTables): Editable<TaskTables>;
export function edit(
  owned: TaskNode,
): Editable<TaskNode, 'uid' | 'target' | 'processes' | 'uncommitted' | 'restarted' | 'evictedMs'>;
export function edit(owned: ProcessRecord): Editable<ProcessRecord>;
export function edit(owned: object): unknown {
  return owned;
}
