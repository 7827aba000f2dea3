/**
 * The API calls for the receivers of alerts, which are URLs to which the leader sends the cluster's problems
 * (docs/operate/monitoring.md#alerts). Each export is the record of one call (see call.ts).
 */
import { z } from 'zod';
import { ALERT_FORMATS } from '../../core/model/cluster/upkeep.ts';
import { parseReceiver, receiverName } from '../resources/receiver.ts';
import { upkeepChange } from '../resources/upkeep-change.ts';
import type { Call } from './call.ts';
import { jsonBody } from './http-input.ts';

/**
 * The rights that these calls need: a token with the role `operate` that is not limited to some functions.
 */
const RIGHT = { role: 'operate', action: 'manage alerts', needsAllNames: true } as const;

export const listReceivers: Call<'listReceivers'> = {
  ...RIGHT,
  http: [{ route: 'GET /v1/alerts', summary: 'Lists the receivers of alerts, with their open problems' }],
  async handle(_request, { backend }) {
    await backend.read();
    return { rows: backend.alerts().list() };
  },
};

export const addReceiver: Call<'addReceiver'> = {
  ...RIGHT,
  mutates: true,
  audit: (request) => {
    const { format, origin } = parseReceiver(request);
    const isGiven = (request.format ?? request.heartbeatMs) !== undefined;
    return { action: 'add-alerts', detail: isGiven ? `${format} to ${origin}` : `to ${origin}` };
  },
  http: [
    {
      route: 'PUT /v1/alerts/{name}',
      summary: 'Adds or changes a receiver; omitted fields keep their values',
      body: jsonBody('required', 'send {"url": "https://…", "format": "slack"}', () => ({
        url: z.string(),
        format: z.enum(ALERT_FORMATS).optional(),
        afterMs: z.number().optional().describe('how long a problem must last; default: a minute'),
        heartbeatMs: z
          .number()
          .optional()
          .describe('call the URL at this interval, instead of sending problems'),
      })),
    },
  ],
  async handle(request, context) {
    const { backend } = context;
    const stored = (await backend.read()).tables.upkeep.receivers.get(request.name);
    return backend.alerts().add(parseReceiver(request, stored), upkeepChange(request, context));
  },
};

export const removeReceiver: Call<'removeReceiver'> = {
  ...RIGHT,
  mutates: true,
  audit: () => ({ action: 'remove-alerts' }),
  http: [{ route: 'DELETE /v1/alerts/{name}', summary: 'Removes a receiver' }],
  async handle(request, context) {
    await context.backend.alerts().remove(receiverName(request.name), upkeepChange(request, context));
    return { name: request.name };
  },
};

export const testReceiver: Call<'testReceiver'> = {
  ...RIGHT,
  audit: () => ({ action: 'test-alerts' }),
  http: [{ route: 'POST /v1/alerts/{name}/test', summary: 'Sends a test message from the leader' }],
  handle: ({ name }, { backend }) => backend.alerts().test(receiverName(name)),
};

export const resumeAlerts: Call<'resumeAlerts'> = {
  ...RIGHT,
  mutates: true,
  http: [{ route: 'POST /v1/alerts/resume', summary: 'Resumes the receivers that came from a backup' }],
  async handle(request, context) {
    const alerts = context.backend.alerts();
    await alerts.resume(upkeepChange(request, context));
    return { rows: alerts.list() };
  },
};
