/** A deployment without the key `defaults`, such as one from an older client, keeps the release that its function has. */
import { mainRevision, type FunctionRecord, type FunctionSpec } from '../../core/model/function.ts';
import { releaseNamed } from '../../lib/defaults.ts';

/** @throws BatonError `invalid-argument` for an unknown release */
export function withKeptDefaults(spec: FunctionSpec, current: FunctionRecord | undefined): FunctionSpec {
  const asked = spec.sandbox.defaults;
  const defaults =
    asked === undefined ? current && mainRevision(current).spec.sandbox.defaults : releaseNamed(asked);
  return defaults === asked ? spec : { ...spec, sandbox: { ...spec.sandbox, defaults } };
}
