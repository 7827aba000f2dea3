/** Selects the base URLs that `baton invoke` calls, and tries them in turn. */
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import type { buildConnector } from 'undici';
import type { DataPlane } from '../../api/client/client.ts';
import { urlOf } from '../../config/cluster.ts';
import { isLoopback } from '../../config/common.ts';
import { BatonError } from '../../lib/errors.ts';
import { ORIGIN_HINT, originOf } from '../../config/origin.ts';
import { hostAndPort, joinHostPort, withoutBrackets } from '../../lib/host-port.ts';
import { certifiedRole } from '../../tls/roles.ts';
import { wrongRole } from '../../tls/trust.ts';
import type { Context } from '../context.ts';
import { usage } from '../arguments/flags.ts';
import { variable } from './target.ts';

export interface BaseFlags {
  readonly dataPlane?: string | undefined;
  readonly url?: string | undefined;
}

type Listed = Pick<DataPlane, 'id' | 'url' | 'internalUrl'>;

const VARIABLE = 'BATON_INVOKE_URL';

export interface Bases {
  /** In the order to try. */
  readonly urls: readonly string[];
  /** The host of a URL that no data plane has reported. */
  readonly guessedHost?: string;
}

/** Like `BATON_CERTS`, the variable does not apply to a local cluster. */
export async function baseUrls(context: Context, { dataPlane, url }: BaseFlags): Promise<Bases> {
  if (url !== undefined && dataPlane !== undefined)
    throw usage('--url', 'cannot be combined with --data-plane', 'pass one of them');
  if (url !== undefined) return { urls: [givenOrigin('--url', url)] };
  const cluster = context.localCluster();
  if (cluster !== undefined) {
    const planes = cluster.dataPlanes.map(({ id, caller }) => ({ id, url: urlOf(cluster, caller) }));
    return { urls: listedUrls(planes, dataPlane, false) };
  }
  const preset = context.isDev ? undefined : variable(VARIABLE);
  if (preset !== undefined && dataPlane === undefined) return { urls: [givenOrigin(VARIABLE, preset)] };
  const { rows, server } = await context.withClient(async (client) => ({
    ...(await client.call('listDataPlanes', {})),
    server: client.address,
  }));
  const planes = rows.filter((row) => row.live && row.url !== '');
  const urls = listedUrls(planes, dataPlane, context.isOnHost);
  const mayGuess = dataPlane === undefined && context.identity() !== undefined;
  return mayGuess ? withLoginHost(urls, planes, hostAndPort(server).host) : { urls };
}

/**
 * A replica that was reached at an address that the cluster does not know is probably on a private network,
 * which this machine cannot reach. The data plane of its host is then tried at that address, before all URLs
 * that no operator has advertised.
 */
export function withLoginHost(urls: readonly string[], planes: readonly Listed[], host: string): Bases {
  const internal = new URL(planes[0]?.internalUrl ?? planes[0]?.url ?? '');
  const isKnown = urls.some((url) => withoutBrackets(new URL(url).hostname) === host);
  if (isKnown || isLoopback(host) || internal.protocol !== 'https:') return { urls };
  const advertised = planes.flatMap(({ url, internalUrl }) => (internalUrl === undefined ? [] : [url]));
  const guess = `https://${joinHostPort(host, Number(internal.port || 443))}`;
  return { urls: [...new Set([...advertised, guess, ...urls])], guessedHost: host };
}

/**
 * Accepts a data plane of the cluster at any address, and another server by its name, unless its host is only
 * a guess.
 */
export function dataPlaneCheck(
  authorities: string,
  { guessedHost }: Bases,
): (host: string, certificate: PeerCertificate) => Error | undefined {
  return (host, certificate) => {
    if (certifiedRole(authorities, certificate) === 'data-plane') return undefined;
    return host === guessedHost ? wrongRole(host, 'data plane') : checkServerIdentity(host, certificate);
  };
}

function givenOrigin(source: string, text: string): string {
  const origin = originOf(text);
  // The text may hold a password.
  if (origin === undefined) throw usage(source, 'not a base URL', ORIGIN_HINT);
  return origin;
}

/**
 * An internal URL is the last resort, for a command that runs in the cluster's network.
 * @param isInside the command runs on a host of the cluster, which behind NAT may not reach its own public
 *   address
 */
export function listedUrls(
  planes: readonly Listed[],
  wanted: string | undefined,
  isInside: boolean,
): string[] {
  const selected = planes.filter(({ id }) => wanted === undefined || id === wanted);
  if (selected.length === 0)
    throw wanted === undefined
      ? new BatonError('unavailable', 'no data plane is live', {
          hint: 'run baton status to see which processes are down',
        })
      : usage(
          '--data-plane',
          `no data plane ${wanted}`,
          `available: ${planes.map(({ id }) => id).join(', ')}`,
        );
  // A shared URL may lead to another data plane than the wanted one.
  const ofOthers = new Set(planes.filter((plane) => !selected.includes(plane)).map(({ url }) => url));
  const advertised = selected.map(({ url }) => url).filter((url) => !ofOthers.has(url));
  const internal = selected.map(({ url, internalUrl }) => internalUrl ?? url);
  return [...new Set(isInside ? [...internal, ...advertised] : [...advertised, ...internal])];
}

/** Errors before a connection was ready for the request. */
const unsent = new WeakSet<object>();

/**
 * Notes the errors after which {@link firstAnswer} may try another URL. Docker accepts a connection for a
 * port that is closed, and only the handshake fails.
 */
export function notingFailures(connect: buildConnector.connector): buildConnector.connector {
  return (options, done) =>
    connect(options, (...result) => {
      if (result[0] !== null) unsent.add(result[0]);
      done(...result);
    });
}

/** Tries the next URL only if no connection was made. If none connects, the error is that of the first. */
export async function firstAnswer<T>(
  bases: readonly string[],
  ask: (base: string) => Promise<T>,
): Promise<T> {
  let first: BatonError | undefined;
  for (const base of bases) {
    try {
      return await ask(base);
    } catch (cause) {
      const message = `no response from the data plane at ${base}`;
      if (!(cause instanceof Error && unsent.has(cause)))
        throw new BatonError('unavailable', message, { cause, hint: 'check the cluster with baton status' });
      first ??= new BatonError('unavailable', message, {
        cause,
        hint: `check the cluster with baton status; if this machine reaches it at another address, pass --url URL or set ${VARIABLE}`,
      });
    }
  }
  throw first ?? new BatonError('internal', 'no data plane to call');
}
