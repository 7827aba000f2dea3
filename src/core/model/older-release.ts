/**
 * Recognizes a process that is older than the last release, and words its refusal. Only two successive
 * releases work together (docs/internals/adr/0015-two-versions-side-by-side.md). Replicas, data planes and
 * the API's client use this.
 */
import { BatonError } from '../../lib/errors.ts';
import { CURRENT_VERSION, OLDEST_PEER_VERSION, releaseOfVersion, versionOfRelease } from './capabilities.ts';

const LAST_RELEASE = releaseOfVersion(OLDEST_PEER_VERSION);
const THIS_RELEASE = releaseOfVersion(CURRENT_VERSION);

/**
 * Whether a version text, such as `0.11.0+g1a2b3c4`, is from before the last release. An empty or unreadable
 * one proves nothing.
 */
export function isOlderRelease(text: string): boolean {
  return /^\d+\.\d+\./.test(text) && versionOfRelease(text) < OLDEST_PEER_VERSION;
}

/**
 * Returns the error for such a process, with the ways to upgrade it.
 * @param subject its name, such as `worker w1`, `this host` or `the cluster`
 * @param ways.canStop false on hosts of `baton host`, which are upgraded only while their cluster runs
 */
export function olderReleaseError(
  subject: string,
  { canStop }: { readonly canStop: boolean } = { canStop: true },
): BatonError {
  const hint = canStop
    ? `upgrade to ${LAST_RELEASE} first, or stop the whole cluster and start it with ${THIS_RELEASE}`
    : `first upgrade all hosts to ${LAST_RELEASE}, each with its own baton host upgrade`;
  return new BatonError(
    'unsupported',
    `${subject} runs a release before ${LAST_RELEASE}, which cannot work with baton ${THIS_RELEASE}`,
    { hint },
  );
}
