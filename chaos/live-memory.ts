/**
 * Measures the memory that data planes and replicas still use after a full collection. An idle process keeps
 * its garbage (docs/internals/adr/0066-roles-set-their-flags.md), and a leak can hide in it or in malloc's
 * freed memory.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberKind } from '../src/hosting/local/members.ts';
import { textOf } from '../src/os/kernel-files.ts';
import type { Testbed } from '../cluster/testbed/testbed.ts';

const COLLECTION_TIMEOUT_MS = 10_000;

/** Large bodies pass through these: through the leader as the outcomes for `onSuccess` and `onFailure`. */
export const COLLECTED: readonly MemberKind[] = ['data-plane', 'replica'];

const fileOf = (directory: string, id: string): string => join(directory, id, 'live-bytes');

/** Node's flags for a process that will be measured. */
export function collectorFlags(directory: string, id: string): string[] {
  const collector = new URL('collector.mjs', import.meta.url);
  collector.searchParams.set('file', fileOf(directory, id));
  return ['--expose-gc', `--import=${collector.href}`];
}

/** The stage's plan must have `hasCollectors`. @returns MiB of heap and buffers, by process */
export async function liveMemory(stage: Testbed): Promise<ReadonlyMap<string, number>> {
  const memory = new Map<string, number>();
  for (const id of COLLECTED.flatMap((kind) => stage.ids(kind))) {
    const file = fileOf(stage.directory, id);
    rmSync(file, { force: true });
    process.kill(stage.runningPid(id), 'SIGUSR2');
    await stage.until(`${id} has collected its garbage`, COLLECTION_TIMEOUT_MS, () => textOf(file) !== '');
    memory.set(id, Math.round(Number(textOf(file)) / 1_048_576));
  }
  return memory;
}
