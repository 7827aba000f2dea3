/** The volumes of a deployment. */
import type { PutRequest } from '../../api/server/backend.ts';
import { mainRevision, type FunctionRecord, type FunctionSpec } from '../../core/model/function.ts';
import { settingsAfter } from '../../core/model/settings.ts';
import { asTemporary } from '../../core/model/volume.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Leadership } from '../leader/leadership.ts';
import { invalidField } from '../../api/resources/invalid.ts';
import { volumesProblemOf } from '../../api/resources/volumes.ts';

/**
 * A deployment without the key keeps the volumes: an older client drops it, and the function would then start without its data.
 * A preview never gets a real volume, whatever its client asks for.
 * @throws BatonError `invalid-argument`
 */
export function withVolumes(request: PutRequest, current: FunctionRecord | undefined): FunctionSpec {
  const { spec } = request;
  const wanted = spec.sandbox.volumes ?? (current && mainRevision(current).spec.sandbox.volumes);
  if (wanted === undefined) return spec;
  const isPreview = settingsAfter(current?.settings, request)?.preview !== undefined;
  const volumes = isPreview ? wanted.map(asTemporary) : wanted;
  const sandbox = { ...spec.sandbox, volumes: volumes.length === 0 ? undefined : volumes };
  const problem = volumesProblemOf(sandbox);
  if (problem !== undefined) throw invalidField(...problem);
  return { ...spec, sandbox };
}

/** @throws BatonError `trial-failed`, or `unavailable` while the volume's worker may still report to a new leader */
export function demandVolumes({ leader }: Leadership, request: PutRequest): void {
  const lack = request.trial ? leader.volumeLack(request) : undefined;
  if (lack === undefined) return;
  const code = leader.isReconciled ? 'trial-failed' : 'unavailable';
  throw new BatonError(code, `${request.name} cannot start: ${lack.message}`, { hint: lack.hint });
}
