/** The runs of tasks.test.ts with more seeds. */
import { it } from 'vitest';
import { assertTasksKept } from './assert-tasks.ts';

it('tasks keep their promises in 60 seeded runs', { timeout: 600_000 }, () => assertTasksKept(100, 60));
