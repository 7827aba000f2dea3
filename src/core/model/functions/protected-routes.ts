/**
 * Decides which functions may call the protected routes of a Lambda project. Functions other than its
 * gateways may do so only while the project's function is internal, because at an open address they may be
 * passing on a visitor's request.
 *
 * A Lambda project is an AWS Lambda application that runs as a baton function. Its gateways are the functions
 * that pass public requests on to it. An internal function accepts no calls from the public. Data
 * planes name a calling function in a request header.
 *
 * A revision's adapter, the code that runs Lambda handlers, checks the routes. But the adapter is immutable,
 * and `access` is a setting of the function that can change. So routed-function.ts derives two fields for
 * each revision, and data planes apply them to each request's headers (data-plane/access/protected-routes.ts;
 * docs/internals/adr/0084-lambda-projects.md).
 */
import { PROJECT_VARIABLE, projectFactsIn } from '../../../lib/formats.ts';
import { isLabel } from '../../../lib/ids.ts';
import type { RoutedRevision, SandboxSpec } from '../function.ts';
import type { FunctionSettings } from './settings.ts';

/**
 * Returns how data planes must change the headers of this revision's requests. An empty result changes
 * nothing.
 */
export function routeProtectionOf(
  { env }: Pick<SandboxSpec, 'env'>,
  { access, oldRevisions }: FunctionSettings = {},
): Pick<RoutedRevision, 'announcesInternal' | 'onlyGatewaysOf'> {
  const facts = projectFactsIn(env.find(({ name }) => name === PROJECT_VARIABLE)?.value);
  if (facts === undefined || !facts.routes.some(({ isProtected }) => isProtected)) return {};
  // An adapter with `readsAccess` learns from a header that the function is internal.
  if (access === 'internal') return facts.readsAccess === true ? { announcesInternal: true } : {};
  // This older adapter was deployed as internal, and admits any function, although the function is open now.
  // So data planes name only gateways as callers. The empty text stands for those of any project, which the
  // adapter checks.
  if (facts.isInternal === true) return { onlyGatewaysOf: '' };
  // The adapter of 0.9 admits all functions. They keep that right until a later command line protects the
  // project, which stores `oldRevisions: internal`. Then only this project's gateways are named as callers.
  const isFrom09 = facts.readsAccess !== true && facts.gotOldRevisions !== true;
  return isFrom09 && oldRevisions === 'internal' && isLabel(facts.name) ? { onlyGatewaysOf: facts.name } : {};
}
