/**
 * Serves the OAuth metadata of a function with `access: jwt` (RFC 9728), by which a client without a token
 * finds the issuer. gate.ts calls it, also for the metadata's URL in a challenge.
 *
 *   PRM1  The metadata of a URL is at that URL with `WELL_KNOWN` inserted: after the host, as in the RFC, or
 *         after the path.
 *   PRM2  The metadata only replaces a rejection or a `no-route` of the data plane. So it takes no request
 *         from a function, and passes none to one.
 */
import { isInternalAt } from '../../core/access/callers.ts';
import { scopesToRequest } from '../../core/access/jwt-issuers.ts';
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import type { JwtRule } from '../../core/model/functions/access.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import type { FunctionName } from '../../lib/ids.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import type { DataPlaneConfig } from '../config.ts';
import { respondText } from '../http/answers.ts';
import { callerToTell } from '../http/caller.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';
import { route, routingTable, type RoutingTable } from '../reception/routing.ts';
import { GuardedRequest } from './guarded-request.ts';

const WELL_KNOWN = '/.well-known/oauth-protected-resource';
const INSERTED = /\/\.well-known\/oauth-protected-resource(?=\/|$)/;

export class ResourceMetadata {
  readonly #specs: SpecReplica;
  readonly #routing: RoutingTable;
  readonly #isTrustedProxy: DataPlaneConfig['isTrustedProxy'];
  readonly #metrics: DataPlaneMetrics;

  constructor(config: DataPlaneConfig, specs: SpecReplica, metrics: DataPlaneMetrics) {
    this.#specs = specs;
    this.#routing = routingTable(config, specs);
    this.#isTrustedProxy = config.isTrustedProxy;
    this.#metrics = metrics;
  }

  /** Responds, and returns true, if the request asks for the metadata of a function with `access: jwt`. */
  serves(request: InboundRequest, callId: string): boolean {
    const asked = pathOf(request);
    if ((request.method !== 'GET' && request.method !== 'HEAD') || !INSERTED.test(asked)) return false;
    const path = asked.replace(INSERTED, '');
    const settings = this.#functionAt(request.host, path)?.settings;
    if (settings?.access !== 'jwt' || settings.jwt === undefined) return false;
    const { origin, prefix } = this.#baseOf(request);
    const text = `${JSON.stringify(documentOf(origin + prefix + path, settings.jwt))}\n`;
    this.#metrics.requests.inc('resource-metadata');
    respondText(new GuardedRequest(request, settings), callId, 200, 'application/json', text);
    return true;
  }

  /** Returns the URL of a rejected request and that of its metadata, or undefined if it has no metadata. */
  resourceOf(request: InboundRequest): { readonly url: string; readonly metadataUrl: string } | undefined {
    const { host } = request;
    const path = pathOf(request);
    const fn = this.#functionAt(host, path);
    if (fn === undefined) return undefined;
    const { origin, prefix } = this.#baseOf(request);
    const standard = WELL_KNOWN + (path === '/' ? '' : path);
    const owner = this.#functionAt(host, standard);
    // A function that has a route for the standard URL serves the metadata itself, so that URL is given. A
    // function that merely gets all other paths of the host would receive the request without serving the
    // metadata. In that case the URL with `WELL_KNOWN` after the path is given instead.
    const isServed = owner === fn || (owner !== undefined && owner !== this.#functionAt(host, '/'));
    const metadataUrl =
      origin + (isServed && prefix === '' ? standard : prefix + path.replace(/\/?$/, `${WELL_KNOWN}$&`));
    return { url: origin + prefix + path, metadataUrl };
  }

  /** Returns the function that an anonymous caller reaches at this host and path. */
  #functionAt(host: string, path: string): RoutedFunction | undefined {
    const isHidden = (address: FunctionName): boolean => {
      const fn = this.#specs.functionAt(address);
      return fn !== undefined && isInternalAt(fn, address);
    };
    const found = route(host, path, this.#routing, isHidden);
    return 'address' in found && !isHidden(found.address) ? this.#specs.functionAt(found.address) : undefined;
  }

  /**
   * Returns the caller's URL up to the request's path. `prefix` is the part that a trusted proxy has removed.
   */
  #baseOf(request: InboundRequest): { readonly origin: string; readonly prefix: string } {
    const { proto, host, prefix } = callerToTell(request, request.target, request.host, this.#isTrustedProxy);
    return { origin: `${proto}://${host}`, prefix };
  }
}

const pathOf = ({ target }: InboundRequest): string => target.split('?', 1)[0] ?? '';

/**
 * Returns the metadata document. Clients send `resource` to the issuer, which makes it the token's audience,
 * and they ask for the scopes that are listed.
 */
function documentOf(url: string, rule: JwtRule): object {
  const { issuer, audience } = rule;
  const isOrigin = !/\/\/.*\//.test(url);
  const scopes = scopesToRequest(rule, url);
  return {
    // An origin can be written with or without a final slash. The form that the rule accepts as an audience
    // is used.
    resource: isOrigin && [audience].flat().includes(`${url}/`) ? `${url}/` : url,
    authorization_servers: [issuer],
    bearer_methods_supported: ['header'],
    ...(scopes.length > 0 && { scopes_supported: scopes }),
  };
}
