/**
 * The file of one data plane (`baton data-plane --config FILE`).
 *
 *   CD1  the peer listener serves other data planes only, by token, whatever address it has;
 *   CD2  each listener has an address of their own.
 */
import * as z from 'zod';
import { BatonError } from '../lib/errors.ts';
import { DEFAULT_DOMAIN } from '../lib/host-port.ts';
import type { ClusterId, DataPlaneId } from '../lib/ids.ts';
import { ORIGIN_HINT, originOf } from './origin.ts';
import type { KeyPairFiles, IdentityFiles } from '../tls/files.ts';
import { addressRangeField } from './address-range.ts';
import {
  clusterField,
  complain,
  dataPlaneField,
  listenField,
  listenShape,
  logField,
  milliseconds,
  natsField,
  orUndefined,
  pathField,
  portField,
  secretField,
  tlsField,
  type Listen,
  type LogSettings,
  type NatsClient,
} from './common.ts';
import { load, type ParseContext } from './parse.ts';
import { queueAccessField, type QueueAccess } from './queue.ts';
import { tracingField, type TracingKey } from './tracing.ts';

export interface PublicKey {
  /** Undefined: that of `caller`. */
  readonly host?: string | undefined;
  readonly httpsPort: number;
  readonly httpPort: number;
  /** The ports that callers use, where they are mapped to the two above. */
  readonly advertiseHttpsPort?: number | undefined;
  readonly advertiseHttpPort?: number | undefined;
}

/** `baton host` writes it. */
export interface SharedPortsKey {
  /** The Unix socket of the agent, which keeps `caller`, `public`, `admin` and `relay` open. */
  readonly keeper: string;
  /** Like `caller`, for the host's own worker. */
  readonly relay: Listen;
  /** Like `admin`, for this data plane alone. */
  readonly ownAdmin: Listen;
  /** The `ownAdmin` of the host's other data planes, by id. */
  readonly siblings: Readonly<Record<string, Listen>>;
}

export interface DataPlaneFile {
  readonly cluster: ClusterId;
  readonly dataPlane: DataPlaneId;
  /** Holds the table file; relative to this file. */
  readonly stateDir: string;
  readonly nats: NatsClient;
  readonly queue: QueueAccess;
  /** For callers of functions. */
  readonly caller: Listen & { readonly tls: readonly KeyPairFiles[] };
  /** For browsers, with the cluster's certificates for domains. */
  readonly public: PublicKey | undefined;
  /** For other data planes. */
  readonly peer: Listen;
  /** For `/metrics` and the health checks; left out: the listener for callers serves `/metrics`. */
  readonly admin: Listen | undefined;
  readonly sharedPorts: SharedPortsKey | undefined;
  /** How others reach this host; left out: the listening hosts. */
  readonly advertiseHost: string | undefined;
  /** The origin under which callers reach it, where that is not `advertiseHost` with the port of `caller`. */
  readonly advertiseUrl: string | undefined;
  /** `Host: <name>.<domain>` names a function. */
  readonly domain: string;
  /** Proxies in front of this data plane whose headers about the caller are believed. */
  readonly trustedProxies: readonly string[];
  /** Their connections may begin with a PROXY header. */
  readonly proxyProtocol: boolean;
  readonly tokens: {
    /**
     * Shared by the data planes: authenticates requests that are forwarded to the owner of a function with a
     * concurrency limit.
     */
    readonly dataPlane: string;
  };
  /** How long a request may wait for the leader to say whether its function exists. */
  readonly lookupTimeoutMs: number;
  /** How long a graceful stop lets running requests finish. */
  readonly drainGraceMs: number;
  /** How long a graceful stop first waits for running asynchronous calls. */
  readonly callGraceMs: number;
  readonly streamGraceMs: number;
  /** How long a caller may pause while it sends its body, or while it reads its response. */
  readonly callerIdleMs: number;
  /** How long a caller's connection is kept between two requests. */
  readonly callerKeepAliveMs: number;
  /** How long an idle connection to a sandbox is kept. */
  readonly sandboxIdleMs: number;
  /** Every request that takes this long is recorded. */
  readonly slowRequestMs: number;
  /** Logs every request. */
  readonly accessLog: boolean;
  readonly tracing: TracingKey | undefined;
  /** For the bus, other data planes and sandboxes. */
  readonly tls: IdentityFiles | undefined;
  readonly log: LogSettings;
}

/** One certificate, or several for several names. */
function certificatesField(context: ParseContext): z.ZodType<readonly KeyPairFiles[]> {
  const files = z.strictObject({ cert: pathField(context), key: pathField(context) });
  return z
    .preprocess((given) => (Array.isArray(given) ? given : [given]), z.array(files).min(1).max(64))
    .optional()
    .transform((all) => all ?? []);
}

/** `true` stands for the defaults, and `false` for no listeners. */
const publicField: z.ZodType<PublicKey | undefined> = z.preprocess(
  (given) => (given === true ? {} : given === false ? undefined : given),
  orUndefined(
    z.strictObject({
      host: listenShape.host.optional(),
      httpsPort: portField.default(443),
      httpPort: portField.default(80),
      advertiseHttpsPort: z.int().min(1).max(65_535).optional(),
      advertiseHttpPort: z.int().min(1).max(65_535).optional(),
    }),
  ),
);

const originField: z.ZodType<string> = z
  .string()
  .refine((text) => originOf(text) !== undefined, {
    message: 'not a base URL',
    params: { hint: ORIGIN_HINT },
  })
  .transform((text) => originOf(text) ?? text);

const DOMAIN = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/;

/**
 * The keys of the file, each with its text (lib/key-text.ts). docs/reference/configuration.md is generated
 * from it.
 */
export function dataPlaneSchema(context: ParseContext): z.ZodType<DataPlaneFile> {
  return z
    .strictObject({
      cluster: clusterField,
      dataPlane: dataPlaneField.meta({
        description: 'ID of this data plane.',
        range: '1–63 of a–z, 0–9, `-`',
      }),
      stateDir: pathField(context).meta({
        description: 'Directory for its routing tables, so that it can serve immediately after a restart.',
        range: 'a path',
      }),
      nats: natsField,
      queue: queueAccessField(context),
      caller: z
        .strictObject({
          ...listenShape,
          tls: certificatesField(context),
        })
        .meta({
          description:
            'Listen address for function calls, over HTTP/1.1 and HTTP/2. `tls: { cert, key }` enables [HTTPS](#https-for-callers).',
          range: '`{ host, port, tls }`',
        }),
      public: publicField.meta({
        description:
          'Listeners for [browsers](../functions/domains.md#https): by default ports 443 and 80 of `caller.host`. Redirects and URLs use the advertised ports, where those are mapped.',
        range: '`true` or `{ host, httpsPort, httpPort, advertiseHttpsPort, advertiseHttpPort }`',
      }),
      peer: listenField.meta({
        description: 'Listen address for requests from other data planes.',
        range: '`{ host, port }`',
      }),
      admin: orUndefined(listenField).meta({
        description:
          'Listen address for `/metrics`, `/healthz` and `/readyz`, over plain HTTP. If it is set, `caller` does not serve `/metrics`.',
        range: '`{ host, port }`',
      }),
      sharedPorts: orUndefined(
        z.strictObject({
          keeper: pathField(context),
          relay: listenField,
          ownAdmin: listenField,
          siblings: z.record(z.string(), listenField),
        }),
      ).meta({
        description: 'Only `baton host` sets it, for [its data planes](../operate/hosts.md#data-planes).',
        range: '`{ keeper, relay, ownAdmin, siblings }`',
      }),
      advertiseHost: orUndefined(z.string().min(1).max(253)).meta({
        description: 'Host name or address at which others reach this data plane.',
        range: 'a host',
        byDefault: 'the listen hosts',
      }),
      advertiseUrl: orUndefined(originField).meta({
        description:
          'Base URL that commands print and call: a published port, a load balancer or an Ingress. Several data planes may share it. No route can take its host. Without it, the variable `BATON_PUBLISHED_ADDRESS` (`HOST:PORT`) applies, with the scheme of `caller`.',
        range: '`https://HOST[:PORT]` or `http://…`',
        byDefault: '`advertiseHost` and `caller.port`',
      }),
      domain: z.string().max(200).regex(DOMAIN, 'not a domain name').default(DEFAULT_DOMAIN).meta({
        description:
          'Domain for routing by host name: a request to `hello.<domain>` calls the function `hello`.',
        range: 'a domain',
      }),
      trustedProxies: z.array(addressRangeField).max(256).default([]).meta({
        description:
          '[Proxies](../functions/domains.md#behind-a-load-balancer) whose forwarding headers are trusted, such as `10.0.0.0/8`.',
        range: 'up to 256 addresses and ranges',
      }),
      proxyProtocol: z
        .boolean('must be true or false; true accepts versions 1 and 2')
        .default(false)
        .describe(
          'Accepts the [PROXY protocol](../operate/high-availability.md#the-proxy-protocol) from `trustedProxies`, on the public, caller and admin ports. The header is optional; one that is malformed, or incomplete after 10 s, closes the connection. After `leader.leaseMs` without a leader, callers are asked once to reconnect, so that the balancer can move them.',
        ),
      tokens: z.strictObject({
        dataPlane: secretField.meta({
          description: 'Token with which data planes forward requests to each other.',
          range: 'a secret',
        }),
      }),
      lookupTimeoutMs: milliseconds(10_000, 100, 600_000).describe(
        'How long a request may wait while the data plane looks up whether the function exists.',
      ),
      drainGraceMs: milliseconds(10_000, 0, 600_000).describe(
        'How long a graceful shutdown waits for in-flight requests.',
      ),
      callGraceMs: milliseconds(3_600_000, 0, 3_600_000).describe(
        'How long a graceful shutdown first waits for running asynchronous calls.',
      ),
      streamGraceMs: milliseconds(300_000, 1_000, 86_400_000).describe(
        'How long responses, WebSockets and gRPC calls may continue [after their sandbox is withdrawn](../functions/servers.md#when-a-sandbox-stops).',
      ),
      callerIdleMs: milliseconds(30_000, 1_000, 600_000).describe(
        'Timeout for a caller that stops sending its request body, or reads almost none of the response.',
      ),
      // Longer than balancers keep theirs (the longest 600 s), or they would send requests on connections
      // that are being closed.
      callerKeepAliveMs: milliseconds(620_000, 1_000, 3_600_000).describe(
        'Keep-alive timeout of caller connections between requests. Keep it longer than that of any load balancer in front.',
      ),
      sandboxIdleMs: milliseconds(30_000, 100, 600_000).describe(
        'How long an idle connection to a sandbox is kept; 1 s if the sandbox does not announce a keep-alive timeout.',
      ),
      slowRequestMs: milliseconds(500, 1, 600_000).describe(
        'Every request that takes this long is [recorded](../functions/debugging.md#a-request-is-slow).',
      ),
      accessLog: z
        .boolean()
        .default(false)
        .describe(
          '[Logs every request](../functions/debugging.md) as a line of JSON, with the message `request`.',
        ),
      tracing: tracingField.meta({
        description: 'Exports [traces](../operate/monitoring.md#opentelemetry) by OTLP.',
        range: '`{ endpoint, protocol, sampleRatio }`',
      }),
      tls: tlsField(context),
      log: logField,
    })
    .superRefine((file, refinement) => {
      const { caller, peer, admin } = file;
      if (file.proxyProtocol && file.trustedProxies.length === 0)
        complain(
          refinement,
          ['proxyProtocol'],
          'no proxy is trusted',
          'add the load balancer’s addresses to trustedProxies',
        );
      if (file.accessLog && file.log.level !== 'info' && file.log.level !== 'debug')
        complain(
          refinement,
          ['accessLog'],
          `log.level ${file.log.level} would drop its lines`,
          'set log.level to info',
        );
      if (caller.port !== 0 && caller.port === peer.port && caller.host === peer.host)
        complain(refinement, ['peer', 'port'], 'same as caller.port', 'give each listener its own port');
      if (
        file.public !== undefined &&
        file.public.httpPort !== 0 &&
        file.public.httpPort === file.public.httpsPort
      )
        complain(
          refinement,
          ['public', 'httpPort'],
          'same as public.httpsPort',
          'give each listener its own port',
        );
      const taken = (['caller', 'peer'] as const).find(
        (key) => file[key].port === admin?.port && file[key].host === admin.host,
      );
      if (taken !== undefined && admin?.port !== 0)
        complain(refinement, ['admin', 'port'], `same as ${taken}.port`, 'give each listener its own port');
    });
}

/**
 * The default of `advertiseUrl`. deploy/compose.yaml sets the variable beside the port that it publishes, and
 * does not know the scheme.
 * @throws BatonError `invalid-argument`
 */
export function publishedUrl(scheme: string, env: NodeJS.ProcessEnv): string | undefined {
  const path = 'BATON_PUBLISHED_ADDRESS';
  const address = env[path];
  if (!address) return undefined;
  const url = originOf(`${scheme}://${address}`);
  if (url !== undefined) return url;
  throw new BatonError('invalid-argument', `${path}: not an address`, {
    fields: { path },
    hint: 'write HOST:PORT, for example 127.0.0.1:8081',
  });
}

/** @throws BatonError `invalid-argument` with the path of the key */
export function loadDataPlaneFile(file: string): DataPlaneFile {
  return load(dataPlaneSchema, file);
}
