/**
 * Adjusts the headers by which a project written for AWS Lambda admits callers to its protected routes. The
 * check itself is made by the adapter, the code that baton packages with the project and that runs inside its
 * sandbox. attempt.ts calls this file for each request.
 *
 * Other functions may call those routes only while the function is internal, that is, hidden from callers
 * outside the cluster. That setting can change after the adapter was packaged, so the data plane applies it.
 * core/model/functions/protected-routes.ts explains the rule, and derives the two fields of the revision that
 * are read here.
 */
import { functionOf, type CallerIdentity } from '../../core/model/functions/access.ts';
import type { RoutedRevision } from '../../core/model/function.ts';
import { ACCESS_HEADER, GATEWAY_HEADER, PRIVATE_SUFFIX } from '../../lib/formats.ts';
import { CALLER_HEADER, headerOf } from '../http/headers.ts';

/**
 * Changes the headers of a request to a sandbox, or to the data plane that owns its revision. It announces
 * that the function is internal, or it removes the identity of a calling function that is not a permitted
 * gateway, so that the adapter cannot admit it.
 */
export function applyPresentAccess(
  headers: [string, string][],
  { announcesInternal, onlyGatewaysOf }: RoutedRevision,
): void {
  if (announcesInternal === true) headers.push([ACCESS_HEADER, 'internal']);
  if (onlyGatewaysOf === undefined) return;
  const at = headers.findIndex(([name]) => name === CALLER_HEADER);
  const caller = functionOf(headers[at]?.[1] as CallerIdentity | undefined);
  if (caller === undefined) return;
  if (headerOf(headers, GATEWAY_HEADER) === undefined || !isGatewayOf(onlyGatewaysOf, caller))
    headers.splice(at, 1);
}

/**
 * Whether the caller is a gateway of the project. As in the adapters, a gateway's copy in a preview counts
 * too. An empty `project` permits any, because the adapter then checks the project itself.
 */
function isGatewayOf(project: string, caller: string): boolean {
  return (
    project === '' ||
    [project, project + PRIVATE_SUFFIX].some((name) => `${caller}--`.startsWith(`${name}--`))
  );
}
