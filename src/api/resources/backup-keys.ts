/**
 * `baton backup` of release 0.5 reads its file back, and rejects an entry with an unknown field. So the keys that ordinary deployments have
 * since 0.6 are stored as JSON in the entry's request id, which a restore replaces. So are the receivers of alerts and the schedule of backups.
 * Release 0.8 rejects further keys there, so the ids of volumes follow the revision's origin, which is free text.
 */
import { z } from 'zod';
import { NO_REQUEST } from '../../core/metadata/table.ts';
import type { SandboxSpec } from '../../core/model/function.ts';
import type { EditHttps, EditUpkeep, RestoreRevision } from '../../core/model/metadata.ts';
import { digest } from '../../lib/ids.ts';
import { upkeepEditFrom } from '../../wire/upkeep-codec.ts';
import { WireError } from '../../wire/wire-error.ts';

const BEFORE_IDS = ' with the volume ids ';

function withStowedIdsBack(entry: RestoreRevision): RestoreRevision {
  const { origin, spec } = entry.revision;
  const at = origin.lastIndexOf(BEFORE_IDS);
  if (at === -1 || spec.sandbox.volumes === undefined) return entry;
  const sandbox = { ...spec.sandbox, volumeIds: origin.slice(at + BEFORE_IDS.length) };
  return rewritten(entry, sandbox, entry.requestId.nonce, origin.slice(0, at));
}

export function withKeysStowed(entry: RestoreRevision): RestoreRevision {
  const { origin, spec } = entry.revision;
  const { parts, defaults, volumeIds, ...sandbox } = spec.sandbox;
  const hasKeys = parts !== undefined || defaults !== undefined;
  const nonce = hasKeys ? JSON.stringify({ parts, defaults }) : entry.requestId.nonce;
  return rewritten(entry, sandbox, nonce, volumeIds === undefined ? origin : origin + BEFORE_IDS + volumeIds);
}

/** @throws WireError, also for a key of a later release */
export function withStowedKeysBack(stored: RestoreRevision): RestoreRevision {
  const entry = withStowedIdsBack(stored);
  const { nonce } = entry.requestId;
  if (!nonce.startsWith('{')) return entry;
  const keys = z.strictObject({
    parts: z.array(z.string().transform((part) => digest(part))).optional(),
    defaults: z.string().optional(),
  });
  try {
    const sandbox = { ...entry.revision.spec.sandbox, ...keys.parse(JSON.parse(nonce)) };
    return rewritten(entry, sandbox, NO_REQUEST.nonce, entry.revision.origin);
  } catch (error) {
    throw new WireError('malformed', 'entry', error);
  }
}

/** An earlier command line restores an edit of HTTPS together with the secrets, and an earlier replica ignores an empty one. */
export function withUpkeepStowed({ edit }: EditUpkeep): EditHttps {
  return { kind: 'edit-https', requestId: { ...NO_REQUEST, nonce: JSON.stringify(edit) }, edit: {} };
}

/** @throws WireError */
export function withStowedUpkeepBack(entry: EditHttps): EditHttps | EditUpkeep {
  const { nonce } = entry.requestId;
  if (!nonce.startsWith('{')) return entry;
  try {
    return { kind: 'edit-upkeep', requestId: NO_REQUEST, edit: upkeepEditFrom(nonce) };
  } catch (error) {
    throw new WireError('malformed', 'entry', error);
  }
}

function rewritten(
  entry: RestoreRevision,
  sandbox: SandboxSpec,
  nonce: string,
  origin: string,
): RestoreRevision {
  const { requestId, revision } = entry;
  return {
    ...entry,
    requestId: { ...requestId, nonce },
    revision: { ...revision, origin, spec: { ...revision.spec, sandbox } },
  };
}
