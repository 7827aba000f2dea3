/**
 * Fills in deploy/nats.conf. It knows values, repetition and conditions, and nothing else.
 *
 *   NT1  a name that the template uses and the renderer does not know is an error, never an empty line;
 *   NT2  a value that could close its string in the configuration is refused, or escaped if it is a path.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { packageRoot } from '../package-root.ts';
import type { TlsFiles } from '../../tls/files.ts';

export interface NatsUser {
  readonly id: string;
  readonly password: string;
}

/** `fleet`: the ids of the workers that share this user; undefined: one worker with the user's id. */
export interface WorkerUser extends NatsUser {
  readonly fleet?: readonly string[];
}

export interface NatsRoutes {
  /** host:port */
  readonly listen: string;
  readonly password: string;
  /** The other servers' addresses for routes. */
  readonly others: readonly string[];
  /**
   * This server's address as the others have it. Without it they also try its IP address, without end if its
   * certificate lacks that.
   */
  readonly advertise?: string | undefined;
  /** For a cluster whose number of servers changes, down to one: see lone-server.ts. */
  readonly elastic?:
    | {
        /** This server's address as the others have it. */
        readonly self: string;
        /** The server is not yet a member of JetStream's group, which exists elsewhere. */
        readonly isJoining: boolean;
      }
    | undefined;
}

export interface NatsConf {
  readonly cluster: string;
  readonly serverName: string;
  /** host:port */
  readonly listen: string;
  /** For JetStream's files; an absolute path. */
  readonly storeDir: string;
  /** For clients and routes; absolute paths. */
  readonly tls?: TlsFiles | undefined;
  /**
   * With `tls`, the only public keys that are accepted: SHA-256 of the SubjectPublicKeyInfo, in hex. `routes`
   * includes this server's own. A server's key is also accepted from a client.
   */
  readonly pinnedKeys?:
    { readonly clients: readonly string[]; readonly routes: readonly string[] } | undefined;
  readonly systemPassword: string;
  /** Undefined: a single server that cannot join others without a restart. */
  readonly routes: NatsRoutes | undefined;
  readonly replicas: readonly NatsUser[];
  readonly dataPlanes: readonly NatsUser[];
  readonly workers: readonly WorkerUser[];
}

type Values = { readonly [name: string]: string | readonly Values[] };

export function natsConfTemplate(): string {
  return readFileSync(join(packageRoot(), 'deploy', 'nats.conf'), 'utf8');
}

export function renderNatsConf(conf: NatsConf, template: string = natsConfTemplate()): string {
  const { routes, tls } = conf;
  const ownAddress = routes?.elastic?.self ?? routes?.advertise;
  const values: Values = {
    CLUSTER_ID: conf.cluster,
    SERVER_NAME: conf.serverName,
    LISTEN: conf.listen,
    STORE_DIR: conf.storeDir,
    SYSTEM_PASSWORD: conf.systemPassword,
    ...(tls && { CA_FILE: tls.ca, CERT_FILE: tls.cert, KEY_FILE: tls.key }),
    ...(routes === undefined ? {} : { CLUSTER_LISTEN: routes.listen, ROUTE_PASSWORD: routes.password }),
    ...(ownAddress === undefined ? {} : { OWN_ADDRESS: ownAddress }),
    ...(routes?.elastic && { ELASTIC_ADDRESS: routes.elastic.self }),
    ...pinsOf(conf),
  };
  const users = (list: readonly NatsUser[]): Values[] =>
    list.map(({ id, password }) => ({ ID: id, PASSWORD: password }));
  const asker =
    (role: string) =>
    ({ id }: NatsUser): Values => ({ USER: `${role}-${id}` });
  return expand(template.split('\n'), {
    ...values,
    ROUTE: routes === undefined ? [] : routeUrls(routes).map((url) => ({ URL: url })),
    ASKER: [...conf.replicas.map(asker('replica')), ...conf.dataPlanes.map(asker('data-plane'))],
    REPLICA_USER: conf.replicas.map(asker('replica')),
    REPLICA: users(conf.replicas),
    DATA_PLANE: users(conf.dataPlanes),
    WORKER: conf.workers.map(({ id, password, fleet = [id] }) => ({
      ID: id,
      PASSWORD: password,
      SELF: fleet.map((self) => ({ SELF_ID: self })),
    })),
  }).join('\n');
}

/** More than a cluster has servers. */
const JOINING_ROUTES = 8;

/**
 * A server that starts with an empty store expects as many JetStream peers as it has routes, and wins an
 * election only with the votes of all (`bootstrapRaftNode` and `runAsCandidate` in nats-server's raft.go). It
 * ignores routes to itself, and the path of a URL.
 */
function routeUrls({ password, others, elastic }: NatsRoutes): string[] {
  const urlOf = (address: string): string => `nats://route:${encodeURIComponent(password)}@${address}`;
  if (elastic === undefined) return others.map(urlOf);
  const self = urlOf(elastic.self);
  const padding = Array.from({ length: elastic.isJoining ? JOINING_ROUTES : 0 }, (_, i) => `${self}/${i}`);
  return [...others.map(urlOf), self, ...padding];
}

function pinsOf({ pinnedKeys, tls }: NatsConf): Values {
  if (pinnedKeys === undefined) return {};
  const { clients, routes } = pinnedKeys;
  // NATS accepts every key if the list is empty.
  if (tls === undefined || routes.length === 0)
    throw new BatonError('internal', "nats.conf: pinned keys need TLS and the server's own key");
  const pins = (keys: readonly string[]): Values[] => [...new Set(keys)].map((key) => ({ KEY: key }));
  return { CLIENT_PIN: pins([...clients, ...routes]), ROUTE_PIN: pins(routes) };
}

function expand(lines: readonly string[], values: Values): string[] {
  const out: string[] = [];
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i] ?? '';
    const open = OPEN.exec(line);
    if (open === null) {
      out.push(fill(line, values));
      continue;
    }
    const [, kind = '', name = ''] = open;
    const end = closing(lines, i);
    const inner = lines.slice(i + 1, end);
    if (kind === 'if') {
      if (values[name] !== undefined) out.push(...expand(inner, values));
    } else for (const item of listed(name, values)) out.push(...expand(inner, { ...values, ...item }));
    i = end;
  }
  return out;
}

const OPEN = /^\s*# <(each|if) ([A-Z_]+)>$/;
const CLOSE = /^\s*# <\/(each|if)>$/;

function listed(name: string, values: Values): readonly Values[] {
  const list = values[name];
  if (list === undefined || typeof list === 'string')
    throw new BatonError('internal', `nats.conf: no list ${name}`);
  return list;
}

/** The line that closes the block that begins at line `from`; blocks nest. */
function closing(lines: readonly string[], from: number): number {
  const open: string[] = [];
  for (let i = from; i < lines.length; i++) {
    const line = lines[i] ?? '';
    const opened = OPEN.exec(line)?.[1];
    const closed = CLOSE.exec(line)?.[1];
    if (opened !== undefined) open.push(opened);
    if (closed === undefined) continue;
    if (closed !== open.pop()) break;
    if (open.length === 0) return i;
  }
  throw new BatonError('internal', `nats.conf: "${lines[from]?.trim()}" in line ${from + 1} is never closed`);
}

/** The characters of ids, addresses and secrets; src/config is at least as strict. */
const PLAIN = /^[A-Za-z0-9._~+/=:[\]@%-]+$/;

function fill(line: string, values: Values): string {
  if (line.trimStart().startsWith('#')) return line;
  return line.replaceAll(/\$\{([A-Z_]+)\}/g, (_whole, name: string) => {
    const value = values[name];
    if (typeof value !== 'string') throw new BatonError('internal', `nats.conf: no value for ${name}`);
    // A path may have any character. NATS knows the escapes of quotes, backslashes and line ends as JSON
    // writes them.
    if (/_(FILE|DIR)$/.test(name)) return JSON.stringify(value).slice(1, -1);
    if (!PLAIN.test(value))
      throw new BatonError(
        'invalid-argument',
        `nats.conf: ${name} contains characters that are not allowed`,
        {
          fields: { path: name },
          hint: 'use A-Z, a-z, 0-9 and . _ ~ + / = -',
        },
      );
    return value;
  });
}
