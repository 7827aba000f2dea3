/**
 * The API calls with which the command line orders and cancels its commands
 * (docs/functions/deploy.md#two-commands-at-once). A command first gets its place in the order, `begunAt`,
 * and sends that with its changes. So a slow deployment cannot overwrite one that began later. Each export is
 * the record of one call (see call.ts).
 */
import { isLabel } from '../../lib/ids.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call } from './call.ts';

export const beginCommand: Call<'beginCommand'> = {
  role: 'deploy',
  action: 'change functions',
  // The call writes a log entry, but that changes no table.
  isReadOnly: true,
  http: [],
  handle: async (_request, { backend, by }) => ({
    begunAt: await backend.beginCommand(by),
  }),
};

/** Cancels the deployment whose request id is `deploymentId`, unless it is already stored. */
export const cancelDeployment: Call<'cancelDeployment'> = {
  role: 'deploy',
  action: 'deploy',
  mutates: true,
  audit: ({ name }) => ({ function: name }),
  http: [],
  handle: ({ name, deploymentId, releaseId }, { backend, by }) =>
    backend.cancel(
      {
        name: reachedName(by, name),
        requestId: parseRequestId(deploymentId, by),
        ...(releaseId !== undefined && { releaseId: parseRequestId(releaseId, by) }),
      },
      by,
    ),
};

/**
 * Records that a preview, a temporary copy of a project, is being deleted. A deployment of it that began
 * earlier is then refused.
 */
export const closePreview: Call<'closePreview'> = {
  role: 'deploy',
  action: 'delete functions',
  mutates: true,
  http: [],
  async handle({ name, requestId, begunAt }, { backend, by }) {
    if (!isLabel(name)) throw invalidField('name', 'not the name of a preview', 'use a-z, 0-9 and "-"');
    await backend.closePreview({ preview: name, requestId: parseRequestId(requestId, by), begunAt }, by);
    return {};
  },
};
