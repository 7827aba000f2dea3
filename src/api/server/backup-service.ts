/** The API methods for backup and restore that run on the leader. */
import type { RestoreRevision } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/token.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { ControlPlaneBackend } from './backend.ts';
import { decodeEntry } from '../resources/backup-file.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from './request-id.ts';
import { parseFunctionDocument, toFunctionDocument } from '../resources/spec.ts';
import { demandTag } from '../resources/tags.ts';
import { parseToken } from './token-service.ts';

/** Leaves room for the request id and the epoch. */
const ENTRY_BYTES = limits.commandBytes - 1_024;

export async function beginBackup(backend: ControlPlaneBackend, by: ApiToken): Promise<api.BeginBackupReply> {
  const index = await backend.backups.currentIndex();
  backend.addEvent('backup', backend.cluster, `begun at index ${index}`, by);
  return { index };
}

/** An entry is checked as a deployment or a new token is: it comes from a client. */
export async function restore(
  backend: ControlPlaneBackend,
  request: api.RestoreRequest,
  by: ApiToken,
): Promise<api.RestoreReply> {
  if (request.entry.length > ENTRY_BYTES)
    throw invalidField('entry', `over ${ENTRY_BYTES} bytes`, 'send one entry of a backup');
  const entry = decodeEntry(request.entry);
  if (entry.kind === 'create-token') parseToken(entry.token);
  else demandValid(entry);
  await backend.backups.restore({ ...entry, requestId: parseRequestId(request.requestId, by) }, by);
  return {};
}

function demandValid({ name, revision, completes }: RestoreRevision): void {
  parseFunctionDocument(toFunctionDocument({ name, spec: revision.spec }), `${name}.`);
  for (const tag of completes?.tags ?? []) demandTag(name, tag.name, `${name}.tags`);
}
