/**
 * Runs, release commands and processes under faults that are aimed at their starts. witness.ts and
 * workload.ts have the checks.
 */
import { it } from 'vitest';
import { assertTasksKept } from './assert-tasks.ts';

it('tasks keep their promises in a seeded run', () => assertTasksKept(2, 1));
