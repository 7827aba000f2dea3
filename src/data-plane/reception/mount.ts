/**
 * Decides which redirects and cookie paths in a function's response get back the prefix that was stripped
 * from the request's path (docs/functions/domains.md#routes). reception.ts calls it, and restore-prefix.ts
 * rewrites the headers. A host route is a rule that maps a host and path prefix to a function, and may strip
 * that prefix.
 *
 * The setting `restorePrefix` turns this on or off for all paths. Without the setting, a prefix is restored
 * only if a host route has stripped one, and only in paths that would otherwise lead to no route.
 */
import type { RoutedFunction } from '../../core/model/function.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { callerToTell } from '../http/caller.ts';
import type { Mount } from '../http/restore-prefix.ts';
import { route, type RoutingTable } from './routing.ts';

interface Routed {
  readonly request: InboundRequest;
  readonly target: string;
  /** The part of the path that a host route removed. */
  readonly prefix?: string | undefined;
}

/** Returns how to restore the prefix, or undefined if the response stays as it is. */
export function mountOf(
  { request, target, prefix: stripped }: Routed,
  { name, settings }: RoutedFunction,
  table: RoutingTable,
  isTrustedProxy: (address: string) => boolean,
): Mount | undefined {
  const wish = settings?.restorePrefix;
  if (!(wish ?? (stripped ?? '') !== '')) return undefined;
  // `prefix` is the whole prefix that the caller has used: any part that a trusted proxy has removed,
  // followed by `stripped` or `/function/NAME`.
  const { host, prefix } = callerToTell(request, target, name, isTrustedProxy, stripped);
  if (prefix === '') return undefined;
  // A proxy may serve other paths of the host itself, so behind one no path is known to lead nowhere.
  const leadsNowhere = (path: string): boolean =>
    !isTrustedProxy(request.remoteAddress) && route(request.host, path, table).kind === 'no-route';
  return { host, prefix, target, isOwn: (path) => wish ?? leadsNowhere(path) };
}
