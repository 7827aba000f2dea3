/**
 * The API calls that list workers and sandboxes, and that take workers out of service. A cordoned worker gets
 * no new sandboxes, and a drain also moves its present ones to other workers. Each export is the record of
 * one call (see call.ts).
 */
import { reaches, type ApiToken } from '../../core/model/cluster/token.ts';
import { isHoldText } from '../../lib/holds.ts';
import { workerId } from '../../lib/ids.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { sandboxView, workerView } from '../resources/views/cluster-views.ts';
import { pageById } from '../resources/pages.ts';
import type { Call } from './call.ts';

export const listWorkers: Call<'listWorkers'> = {
  role: 'view',
  paged: ['rows'],
  http: [{ route: 'GET /v1/workers', summary: 'Lists the workers as last reported' }],
  handle: async (request, { backend }) =>
    pageById(api.Worker, (await backend.reported()).workers().map(workerView), request),
};

export const listSandboxes: Call<'listSandboxes'> = {
  role: 'view',
  paged: ['rows'],
  http: [{ route: 'GET /v1/sandboxes', summary: 'Lists the sandboxes that the leader knows' }],
  async handle(request, { backend, by }) {
    const rows = (await backend.reported()).sandboxes().filter((row) => reaches(by, row.function));
    return pageById(api.Sandbox, rows.map(sandboxView), request);
  },
};

export const setCordon: Call<'setCordon'> = {
  role: 'operate',
  action: 'cordon or uncordon workers',
  audit: ({ on }) => ({ action: on ? 'cordon' : 'uncordon' }),
  http: [
    {
      route: 'POST /v1/workers/{worker}/cordon',
      summary: 'Stops placing sandboxes on a worker',
      sets: () => ({ on: true }),
    },
    {
      route: 'POST /v1/workers/{worker}/uncordon',
      summary: 'Allows placing sandboxes on a worker again',
      sets: () => ({ on: false }),
    },
  ],
  async handle({ worker, on }, { backend, by }) {
    await backend.cordon(workerId(worker), on);
    backend.addEvent('cordon', worker, on ? 'cordoned' : 'uncordoned', by);
    return { worker, cordoned: on };
  },
};

export const drainWorker: Call<'drainWorker'> = {
  role: 'operate',
  action: 'drain workers',
  isRepeated: true,
  audit: () => ({ action: 'drain' }),
  http: [
    {
      route: 'POST /v1/workers/{worker}/drain',
      summary: 'Cordons a worker and moves its sandboxes to other workers',
    },
  ],
  async handle({ worker }, { backend, by }) {
    const drain = await backend.drain(workerId(worker));
    backend.addEvent('cordon', worker, 'cordoned for draining', by);
    return shownTo(by, drain);
  },
};

export const getDrain: Call<'getDrain'> = {
  role: 'view',
  http: [{ route: 'GET /v1/workers/{worker}/drain', summary: 'Returns the progress of a worker’s drain' }],
  handle: ({ worker }, { backend, by }) => shownTo(by, backend.drainOf(workerId(worker))),
};

/** Makes the cluster forget workers and data planes that are gone for good. */
export const forgetProcesses: Call<'forgetProcesses'> = {
  role: 'operate',
  action: 'forget workers and data planes',
  needsAllNames: true,
  audit: (_request, reply) => (reply?.ids.length ? { detail: reply.ids.join(', ') } : undefined),
  http: [],
  handle: async ({ ids }, { backend }) => ({ ids: await backend.forget(ids) }),
};

/** Adds an event for a process that was restarted because it did not respond. */
export const noteHang: Call<'noteHang'> = {
  role: 'operate',
  action: 'report hung processes',
  needsAllNames: true,
  audit: false,
  http: [],
  handle(request, { backend, by }) {
    // The ids of all processes have the same form, so the parser for workers fits any.
    const id = workerId(request.id, 'id');
    backend.addEvent('process-hung', id, `${id} did not respond, and was restarted`, by);
    return {};
  },
};

/**
 * Hides the names of other functions from a token that is limited to some. Of the reasons for waiting, only
 * the holds stay, without their function, because the command's timeout depends on them.
 */
function shownTo(by: ApiToken, drain: api.Drain): api.Drain {
  if (by.prefix === '') return drain;
  const waiting = drain.waiting.filter(isHoldText).map((line) => line.replace(/^\S+: /, ''));
  const killed = drain.killed.filter((line) => reaches(by, line.slice(0, line.indexOf(':'))));
  return { ...drain, waiting, killed };
}
