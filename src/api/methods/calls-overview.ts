/**
 * The record (see call.ts) of the API call that summarizes asynchronous work: the functions with the most
 * waiting and running asynchronous calls, and the triggers, such as schedules, that fire next. It reads only
 * the leader's memory. Dead letters are the calls that have failed for good.
 */
import { reaches } from '../../core/model/cluster/token.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call } from './call.ts';
import { text } from './http-input.ts';

export const getCallsOverview: Call<'getCallsOverview'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/calls-overview',
      summary: 'Returns the largest backlogs, and the triggers that fire next',
      query: { function: text('only this function') },
    },
  ],
  handle(request, { backend, by }) {
    const only = request.function === '' ? undefined : reachedName(by, request.function, 'function');
    const isShown = (name: FunctionName): boolean => (only === undefined ? reaches(by, name) : name === only);
    const all = backend.calls.backlogs().filter(({ name }) => isShown(name));
    const total = { waiting: 0, running: 0, oldestAgeMs: 0, paused: false };
    for (const { waiting, running, oldestAgeMs } of all) {
      total.waiting += waiting;
      total.running += running;
      total.oldestAgeMs = Math.max(total.oldestAgeMs, oldestAgeMs);
    }
    const largest = all
      .sort((a, b) => b.waiting + b.running - a.waiting - a.running)
      .slice(0, limits.overviewRows);
    const { rows, isComplete } = backend.calls.usage();
    const deadLetters = rows.reduce((sum, row) => sum + (isShown(row.name) ? row.deadLetters.calls : 0), 0);
    return {
      total,
      deadLetters: isComplete ? deadLetters : undefined,
      backlogs: largest.map(({ name, ...calls }) => ({ function: name, calls })),
      triggers: backend.triggers().soonest(isShown),
    };
  },
};
