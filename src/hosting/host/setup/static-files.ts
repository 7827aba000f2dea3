/**
 * Reads the files that `baton generate hosts` wrote, for an adoption. Nothing here changes a file, and no
 * error quotes a credential.
 */
import { createPublicKey, type X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { HostConfig, InitHostsRequest, PerProcess } from '../../../api/client/client.ts';
import { hostAddress, parseInitialHosts } from '../../../api/client/credentials.ts';
import { readDocument } from '../../../config/parse.ts';
import { BatonError, isBatonError } from '../../../lib/errors.ts';
import { isMap } from '../../../lib/objects.ts';
import { DEFAULT_DOMAIN, hostAndPort } from '../../../lib/host-port.ts';
import { certificatesIn, filesIn, readKeyPair, readPem } from '../../../tls/files.ts';
import { PORTS, type Unit } from '../../deployment/site.ts';
import { renderNatsConf } from '../../nats/render.ts';
import { readAuthority } from '../../tls/directories.ts';
import { documentsOf, natsConfOf, type Documents, type Listening, type Section } from '../agent/documents.ts';
import { namesIn, textOf } from '../files.ts';
import { FIELD_OF } from '../keys.ts';
import { configFile, settingsFile, tlsDirectory, unitsOf, type HostPaths } from '../paths.ts';
import { checkSettings } from '../settings.ts';

export const ADOPTION_PAGE = 'docs/operate/other-installations.md#static-files';

export interface StaticHost {
  /** `config` is the directory of its files. */
  readonly paths: HostPaths;
  readonly isReplica: boolean;
  readonly documents: Documents;
  /**
   * The values of its files, as the cluster would send them. The lists of other hosts' users and keys are
   * empty.
   */
  readonly config: HostConfig;
  readonly publicKeys: PerProcess;
  readonly certificates: Readonly<Partial<Record<Unit, X509Certificate>>>;
}

export const cannotAdopt = (problem: string, hint: string, path?: string): BatonError =>
  new BatonError('invalid-argument', `cannot adopt: ${problem}`, { hint, fields: { path } });

const valueAt = (document: unknown, path: string): unknown =>
  path.split('.').reduce((map, key) => (isMap(map) ? map[key] : undefined), document);

/** @param directory /etc/baton, or a copy of it */
export function readStaticHost(system: HostPaths, directory: string): StaticHost {
  const paths = { ...system, config: directory };
  const isReplica = existsSync(configFile(paths, 'control-plane'));
  const documents: Documents = Object.fromEntries(
    unitsOf(isReplica).flatMap((unit) => {
      const file = configFile(paths, unit);
      if (!existsSync(file))
        throw cannotAdopt(`${file} is missing`, `only hosts installed as in ${ADOPTION_PAGE} can be adopted`);
      return unit === 'nats' ? [] : [[unit, readDocument(file) as object]];
    }),
  );
  if (valueAt(documents, 'worker.tls') === undefined)
    throw cannotAdopt(
      'the cluster has no TLS',
      'create one with baton host init, and restore a backup there',
    );
  const publicKeys = { nats: '', controlPlane: '', dataPlane: '', worker: '' };
  const certificates: Partial<Record<Unit, X509Certificate>> = {};
  for (const unit of unitsOf(isReplica)) {
    const { pem, certificate } = readKeyPair(filesIn(tlsDirectory(paths, unit)), 'tls');
    certificates[unit] = certificate;
    publicKeys[FIELD_OF[unit]] = createPublicKey(pem.key).export({ type: 'spki', format: 'pem' });
  }
  return { paths, isReplica, documents, config: configOf(paths, documents), publicKeys, certificates };
}

function configOf(paths: HostPaths, documents: Documents): HostConfig {
  const text = (unit: Section, key: string, pattern = /./): string => {
    const value = valueAt(documents[unit], key);
    if (documents[unit] === undefined) return '';
    if (typeof value === 'string' && pattern.test(value)) return value;
    const problem = `${configFile(paths, unit)}: ${key} is not as baton generate hosts writes it`;
    throw cannotAdopt(problem, 'restore the generated value', key);
  };
  const members = valueAt(documents, 'control-plane.members') as { id: string; grpc: string }[] | undefined;
  const natsConf = textOf(configFile(paths, 'nats')) ?? '';
  const routePassword = /user: "route", password: "([^"]+)"/.exec(natsConf)?.[1] ?? '';
  const systemPassword = text('control-plane', 'nats.system.password');
  const empty = { clusterKey: '', secretsKeys: [], routes: [], routeKeys: [], clientKeys: [], users: [] };
  return {
    version: '',
    cluster: text('worker', 'cluster'),
    address: text('worker', 'host'),
    number: Number(text('worker', 'worker', /^w[1-9]\d*$/).slice(1)),
    run: [],
    authorities: readPem(filesIn(tlsDirectory(paths, 'worker')).ca, 'tls.ca'),
    peers: [],
    hostAddresses: [],
    replicas: (members ?? []).map(({ id, grpc }) => ({
      address: hostAndPort(grpc).host,
      number: Number(id.slice(1)),
    })),
    passwords: {
      replica: text('control-plane', 'nats.password'),
      dataPlane: text('data-plane', 'nats.password'),
      worker: text('worker', 'nats.password'),
    },
    tokens: {
      api: text('control-plane', 'tokens.api'),
      replica: text('control-plane', 'tokens.replica'),
      dataPlane: text('data-plane', 'tokens.dataPlane'),
      worker: text('worker', 'tokens.worker'),
    },
    replica: members && { ...empty, systemPassword, routePassword, issuer: undefined },
  };
}

/** The agent writes these keys, and static files may lack them. */
const ADDED = /^[\w-]+\.(?:admin|queue|queue\.elastic|clientCertificates|hosts|tls\.peers)$/;
/** The agent's values are equivalent. */
const DERIVED = /^(?:[\w-]+\.nats\.servers|worker\.isolation)$/;
const EVERYWHERE: ReadonlySet<unknown> = new Set(['0.0.0.0', '::']);

/**
 * The keys in which a host's files differ from the agent's.
 * @throws BatonError that names a key that settings.yaml cannot have
 */
export function settingsOf(system: HostPaths, host: StaticHost, listening: Listening): Documents {
  const refuse = (path: string, problem: string): BatonError => {
    const [unit, ...keys] = path.split('.');
    const file = configFile(host.paths, unit as Section);
    const hint = 'restore the generated value, restart the process, and repeat this command';
    return cannotAdopt(`${file}: ${keys.join('.')} ${problem}`, hint, path);
  };
  const difference = (own: unknown, given: unknown, path: string): unknown => {
    if (DERIVED.test(path) || isDeepStrictEqual(own, given)) return undefined;
    if (EVERYWHERE.has(own) && EVERYWHERE.has(given)) return undefined;
    if (given === undefined && !ADDED.test(path)) throw refuse(path, 'is missing, and baton host sets it');
    if (path === 'data-plane.caller.tls') {
      const others = [given].flat().filter((pair) => !isDeepStrictEqual(pair, own));
      return others.length === 0 ? undefined : others;
    }
    if (!isMap(own) || !isMap(given)) return given;
    const differing = Object.keys({ ...own, ...given })
      .map((key) => [key, difference(own[key], given[key], path === '' ? key : `${path}.${key}`)])
      .filter(([, value]) => value !== undefined);
    return differing.length === 0 ? undefined : Object.fromEntries(differing);
  };
  const generated = documentsOf(system, listening, host.config, PORTS.caller);
  const settings = (difference(generated, host.documents, '') ?? {}) as Documents;
  try {
    checkSettings(system, { ...listening, isReplica: host.isReplica }, settings);
  } catch (error) {
    if (!isBatonError(error) || !error.message.startsWith(settingsFile(system))) throw error;
    throw refuse(String(error.fields['path']), 'has a value that baton host cannot keep');
  }
  demandUsualNats(system, host);
  return settings;
}

const NATS_USER = /^(?:route|system|(?:queue-)?(?:replica-r|data-plane-dp)\d+|worker-w\d+)$/;
/** They have other values on each host, or in the files of earlier releases. */
const NATS_VARYING = /^(?:password|listen|max_payload|allow_responses|max|expires)$/;

/** Each key, with its value unless that is a block or a list. */
function natsPairs(text: string): (readonly [key: string, value: string])[] {
  const tokens =
    /#.*|\/\/.*|"[^"\n]*"|([A-Za-z_]\w*)(?:[ \t]*[:=][ \t]*|[ \t]+|(?=\{))("[^"\n]*"|[^\s,{}[\]]*)/g;
  return [...text.matchAll(tokens)].flatMap(([, key, value = '']) =>
    key === undefined ? [] : [[key, value.replaceAll('"', '')] as const],
  );
}

/** The agent replaces nats.conf, and has no settings for it. */
function demandUsualNats(system: HostPaths, { paths, config }: StaticHost): void {
  if (config.replica === undefined) return;
  const file = configFile(paths, 'nats');
  const passwords = { replica: 'p', dataPlane: 'p', worker: 'p' };
  const sample = {
    ...config.replica,
    routePassword: 'p',
    routeKeys: ['k'],
    users: [{ number: 1, passwords }],
  };
  const conf = natsConfOf(system, { listenHost: '0.0.0.0', isolation: 'jail' }, config, sample);
  const usual = new Set(natsPairs(renderNatsConf(conf)).map(String));
  const odd = natsPairs(textOf(file) ?? '').find(([key, value]) =>
    key === 'user' ? !NATS_USER.test(value) : !NATS_VARYING.test(key) && !usual.has(String([key, value])),
  );
  if (odd === undefined) return;
  const name = odd[0] === 'user' ? `the user ${odd[1]}` : odd[0];
  throw cannotAdopt(`${file}: baton host cannot keep ${name}`, 'restore the generated file', odd[0]);
}

/** All hosts of the directory that `baton generate hosts` wrote. @param self must be one of them */
export function readStaticSite(self: StaticHost, directory: string): StaticHost[] {
  const hosts = namesIn(directory)
    .filter((name) => existsSync(join(directory, name, 'worker.yaml')))
    .map((name) => readStaticHost(self.paths, join(directory, name)));
  const { address, cluster } = self.config;
  const listed = hosts.find(({ config }) => config.address === address && config.cluster === cluster);
  const hint = 'give a current copy of the directory that baton generate hosts wrote for this cluster';
  if (listed === undefined)
    throw cannotAdopt(`${directory} has no host ${address} of the cluster ${cluster}`, hint, '--adopt');
  const identityOf = ({ config, publicKeys }: StaticHost): unknown[] => [config, publicKeys];
  if (!isDeepStrictEqual(identityOf(listed), identityOf(self)))
    throw cannotAdopt(
      `${listed.paths.config} has other keys, credentials or members than ${self.paths.config}`,
      `${hint}; after a renewal, first copy the configuration to all hosts`,
      '--adopt',
    );
  return hosts;
}

/** The names that the operator has added to certificates.json. */
function furtherNames(hosts: readonly StaticHost[], unit: Unit): string[] {
  const names = hosts.flatMap(({ certificates, config }) => {
    const usual = new Set([config.address.toLowerCase(), '127.0.0.1', 'localhost', `*.${DEFAULT_DOMAIN}`]);
    const all = certificates[unit]?.subjectAltName?.split(', ') ?? [];
    return all
      .map((one) =>
        one.startsWith('DNS:') ? one.slice(4) : hostAddress(one.replace('IP Address:', ''), unit),
      )
      .filter((name) => !usual.has(name.toLowerCase()));
  });
  return [...new Set(names)];
}

/** The first table of hosts, in which only `self` has an agent. */
export function foundingOf(
  self: StaticHost,
  hosts: readonly StaticHost[],
  own: Pick<InitHostsRequest, 'certificateLifetimeMs'> & { readonly hostSecret: string },
): InitHostsRequest {
  const { tokens, replica, number, authorities } = self.config;
  const directory = join(dirname(hosts[0]?.paths.config ?? ''), 'authority');
  const authority = readAuthority(directory);
  const fingerprints = (pem: string): string =>
    certificatesIn(pem)
      .map((one) => one.fingerprint256)
      .join();
  if (fingerprints(authorities) !== fingerprints(authority.cert))
    throw cannotAdopt(
      `${directory} is not the only authority in this host’s ca.crt`,
      'use the certificates of baton generate, and complete any change of the authority first',
    );
  for (const unit of ['nats', 'worker'] as const)
    for (const name of furtherNames(hosts, unit))
      throw cannotAdopt(
        `baton host cannot keep the name ${name} in a certificate of ${unit}`,
        'remove it from certificates.json, renew the certificates, and copy them to the hosts',
      );
  const founding = {
    authorityCert: authority.cert,
    authorityKey: authority.key,
    tokens,
    systemPassword: replica?.systemPassword ?? '',
    routePassword: replica?.routePassword ?? '',
    // The leader takes those of its key file.
    secretsKeys: [],
    certificateLifetimeMs: own.certificateLifetimeMs,
    hosts: hosts.map(({ config, isReplica, publicKeys, paths }) => ({
      address: hostAddress(config.address, basename(paths.config)),
      number: config.number,
      replica: isReplica,
      publicKeys,
      passwords: config.passwords,
      hostSecret: config.number === number ? own.hostSecret : '',
    })),
    apiNames: furtherNames(hosts, 'control-plane'),
    callerNames: furtherNames(hosts, 'data-plane'),
  };
  parseInitialHosts(founding);
  return founding;
}
