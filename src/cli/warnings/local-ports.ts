/** Warns of variables that name a port on localhost which a function's jail will not reach. */
import type { ApiClient } from '../../api/client/client.ts';
import { parseFunctionDocument } from '../../api/resources/documents/spec.ts';
import { isBatonError } from '../../lib/errors.ts';
import { hostPortsFrom, howToOpen, opensPort } from '../../lib/host-ports.ts';
import { printable } from '../terminal/terminal.ts';

type Variables = readonly { readonly name: string; readonly value: string }[];

interface Worker {
  readonly state: string;
  readonly isolation: string;
  readonly hostPorts?: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
}

interface Mention {
  readonly variable: string;
  readonly host: string;
  readonly port: number;
}

/** With its port, if one follows. */
const LOCAL = /(?<![\w.-])(localhost|127\.0\.0\.1|\[::1\]|^::1$)(?![\w.-])(?:[:,](\d{1,5})\b)?/gi;
/** These name the function's own address, or its callers'. */
const NOT_A_SERVICE = /^HOST(?:NAME)?$|NO_PROXY|ORIGIN|ALLOWED|TRUSTED|LISTEN|BIND|PUBLIC|REDIRECT|CALLBACK/i;
/** By URL scheme, or by the name of a variable. */
const USUAL_PORTS: readonly (readonly [RegExp, number])[] = [
  [/postg|^pg/i, 5432],
  [/mysql|mariadb/i, 3306],
  [/redis|valkey/i, 6379],
  [/mongo/i, 27_017],
  [/amqp|rabbit/i, 5672],
  [/memcache/i, 11_211],
  [/^(?:https|wss)$/i, 443],
  [/^(?:http|ws)$/i, 80],
];

/**
 * The cluster is asked only if the function has `hostPorts`, or a variable names a local port.
 * @param document valid and complete
 */
export async function localPortWarnings(client: ApiClient, document: unknown): Promise<readonly string[]> {
  const { env, hostPorts } = parseFunctionDocument(document).spec.sandbox;
  if (hostPorts === undefined && mentionsIn(env).length === 0) return [];
  try {
    return closedPortWarnings(document, (await client.call('listWorkers', {})).rows);
  } catch (error) {
    // A token with a prefix may not list workers. The function's log still gets its hint.
    if (isBatonError(error, 'forbidden')) return [];
    throw error;
  }
}

/** One line for each port. The rest of a value is not shown: it may hold a password. */
export function closedPortWarnings(document: unknown, workers: readonly Worker[]): readonly string[] {
  const { env, port: fixed, hostPorts, egress } = parseFunctionDocument(document).spec.sandbox;
  const { selector = {} } = document as { readonly selector?: Readonly<Record<string, string>> };
  const selected = workers
    .filter(({ state }) => state !== 'dead')
    .filter(({ labels }) => Object.entries(selector).every(([name, value]) => labels[name] === value));
  const jailed = selected
    .filter(({ isolation }) => isolation.startsWith('jail'))
    .map((worker) => hostPortsFrom(worker.hostPorts ?? ''));
  const isUnenforced =
    hostPorts !== undefined && selected.some(({ isolation }) => isolation.startsWith('none'));
  const general = isUnenforced
    ? ['warning: hostPorts does not restrict the function on workers without jails']
    : [];
  if (jailed.length === 0) return general;
  const own = new Set([fixed, Number(env.find(({ name }) => name === 'PORT')?.value)]);
  const reasonOf = ({ host, port }: Mention): string | undefined => {
    const closing = jailed.find((ports) => !opensPort(ports, port));
    if (closing !== undefined)
      return 'only' in closing
        ? `which is closed to jails; ${howToOpen(port, closing.only)}`
        : 'which the worker’s hostPorts excludes, as it does baton’s own ports; call functions at $BATON_URL';
    if (!(hostPorts?.includes(port) ?? egress !== 'none'))
      return `which this function does not open; add ${port} to its hostPorts`;
    return host.includes('::') ? `but jails reach their host by IPv4; write localhost:${port}` : undefined;
  };
  const lines = mentionsIn(env).flatMap((mention) => {
    const { variable, host, port } = mention;
    const reason = own.has(port) ? undefined : reasonOf(mention);
    return reason === undefined ? [] : `warning: env.${printable(variable)} names ${host}:${port}, ${reason}`;
  });
  return [...general, ...new Set(lines)];
}

function mentionsIn(env: Variables): readonly Mention[] {
  return env
    .filter(({ name }) => !NOT_A_SERVICE.test(name))
    .flatMap(({ name, value }) =>
      Array.from(value.matchAll(LOCAL)).flatMap(([, host = '', written]) => {
        const port = Number(written ?? impliedPort(name, value, env));
        return port >= 1 && port <= 65_535 ? [{ variable: name, host, port }] : [];
      }),
    );
}

/** From `port=5432` in a connection string, from DB_PORT beside DB_HOST, or from the kind of service. */
function impliedPort(name: string, value: string, env: Variables): string | number | undefined {
  const sibling = name.replace(/HOST(?:NAME|ADDR)?$|SERVER$|ADDR(?:ESS)?$/, 'PORT');
  const kind = /([\w+]{1,32}):\/\//.exec(value)?.[1] ?? name;
  return (
    /\bport ?= ?(\d+)/i.exec(value)?.[1] ??
    env.find((variable) => variable.name === sibling && sibling !== name)?.value ??
    USUAL_PORTS.find(([pattern]) => pattern.test(kind))?.[1]
  );
}
