/**
 * `settings.yaml`: the operator's own keys, with a section for each process. The agent merges them into the
 * files that it writes.
 */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { HostConfig } from '../../api/client/client.ts';
import { controlPlaneSchema } from '../../config/control-plane.ts';
import { dataPlaneSchema } from '../../config/data-plane.ts';
import { check, readDocument } from '../../config/parse.ts';
import { workerSchema } from '../../config/worker.ts';
import { BatonError } from '../../lib/errors.ts';
import { isMap } from '../../lib/objects.ts';
import { readKeyPair } from '../../tls/files.ts';
import { PORTS } from '../deployment/site.ts';
import { documentsOf, type Documents, type Listening, type Section } from './agent/documents.ts';
import { settingsFile, type HostPaths } from './paths.ts';
import { failedSettingsFile, type HostRecord } from './record.ts';

export const SETTINGS_TEMPLATE = `# This host's own settings: a section for each process, with the keys of docs/reference/configuration.md.
# Apply changes with: baton host reload
#
# worker:
#   labels: { disk: ssd }
#   hostPorts: [5432]
# data-plane:
#   domain: functions.example.com
#   public: true # ports 443 and 80
# control-plane:
#   queue: { maxMiB: 8192 }
`;

/** The agent writes these keys too, but the cluster does not depend on their values. */
const REPLACEABLE =
  /^(?:[\w-]+\.(?:admin\.|queue\.elastic$)|worker\.(?:ports\.|callerUrl$)|data-plane\.(?:caller\.port|public|advertiseUrl)$)/;
/**
 * The cluster's certificate stays first: functions and clients that call the host's address trust only the
 * cluster's authority.
 */
const APPENDED = 'data-plane.caller.tls';
/** Absent from the generated files, since the processes' defaults are needed, or added after the settings. */
const RESERVED = /^(?:control-plane\.secretsKeyFile|worker\.listenHost|data-plane\.sharedPorts)$/;

const section = z.record(z.string(), z.unknown(), 'not a map of keys').nullish();
const sections = z.strictObject({ 'control-plane': section, 'data-plane': section, worker: section });

/**
 * A host without a replica ignores `control-plane`, so that all hosts can have the same file.
 * @throws BatonError `invalid-argument`
 */
export function readSettings(paths: HostPaths): Documents {
  const file = settingsFile(paths);
  if (!existsSync(file)) return {};
  const given = Object.entries(check(sections, readDocument(file) ?? {}, file));
  return Object.fromEntries(given.filter(([, keys]) => isMap(keys)));
}

/**
 * The configurations with the settings merged in.
 * @throws BatonError `invalid-argument` that names a key of the agent
 */
export function withSettings(
  paths: HostPaths,
  host: Listening,
  config: HostConfig,
  settings: Documents,
): Documents {
  const dataPlane: { caller?: { port?: unknown } } = settings['data-plane'] ?? {};
  const port = dataPlane.caller?.port;
  const generated = documentsOf(paths, host, config, typeof port === 'number' ? port : PORTS.caller);
  const merge = (own: unknown, given: unknown, path: string): unknown => {
    if (given === undefined) return own;
    if (path === APPENDED) return [own, given].flat();
    if (isMap(own) && isMap(given)) {
      const keys = Object.keys({ ...own, ...given });
      return Object.fromEntries(keys.map((key) => [key, merge(own[key], given[key], `${path}.${key}`)]));
    }
    if ((own === undefined && !RESERVED.test(path)) || REPLACEABLE.test(path)) return given;
    const [problem, hint] = isMap(own)
      ? ['not a map of keys', 'write its keys below it, or remove it']
      : ['baton host sets this key', 'remove it'];
    throw new BatonError('invalid-argument', `${settingsFile(paths)}: ${path}: ${problem}`, {
      fields: { path },
      hint,
    });
  };
  return Object.fromEntries(
    Object.entries(generated).map(([name, own]) => [name, merge(own, settings[name as Section], name)]),
  );
}

const PLACEHOLDER = '0'.repeat(32);

/** Lets the settings be checked before the host has joined. */
function sampleConfig(isReplica: boolean): HostConfig {
  const secrets = { replica: PLACEHOLDER, dataPlane: PLACEHOLDER, worker: PLACEHOLDER };
  const replica = { systemPassword: PLACEHOLDER } as HostConfig['replica'];
  return {
    ...{
      version: '',
      cluster: 'c',
      address: 'a',
      number: 1,
      run: [],
      authorities: '',
      peers: [],
      hostAddresses: [],
      replicas: [],
    },
    passwords: secrets,
    tokens: { ...secrets, api: PLACEHOLDER },
    replica: isReplica ? replica : undefined,
  };
}

export interface CheckedSettings {
  readonly settings: Documents;
  /** On which the host's processes listen, with these settings. */
  readonly ports: readonly number[];
  /** The host is set up even if these are taken. */
  readonly publicPorts: readonly number[];
}

/**
 * Reads the file, and checks it with the processes' own schemas.
 * @throws BatonError `invalid-argument` that names the key
 */
export function checkSettings(
  paths: HostPaths,
  host: Listening & { readonly isReplica: boolean },
  settings: Documents = readSettings(paths),
): CheckedSettings {
  const context = { baseDir: paths.config };
  const schema = z.strictObject({
    'control-plane': controlPlaneSchema(context).optional(),
    'data-plane': dataPlaneSchema(context),
    worker: workerSchema(context),
  });
  const merged = withSettings(paths, host, sampleConfig(host.isReplica), settings);
  const { 'data-plane': dataPlane, worker } = check(schema, merged, settingsFile(paths));
  for (const pair of dataPlane.caller.tls.slice(1)) readKeyPair(pair, APPENDED);
  const listeners = [dataPlane.caller, dataPlane.peer, dataPlane.admin, worker.admin];
  const ofReplica = host.isReplica ? [PORTS.nats, PORTS.route, PORTS.grpc, PORTS.http] : [];
  return {
    settings,
    ports: [...ofReplica, ...listeners.flatMap((one) => one?.port ?? []), worker.entryPort],
    publicPorts:
      dataPlane.public === undefined ? [] : [dataPlane.public.httpsPort, dataPlane.public.httpPort],
  };
}

/** Those of the file, unless `baton host reload` has gone back from them. @throws as {@link checkSettings} */
export function settingsToApply(paths: HostPaths, record: HostRecord): Documents {
  const { settings } = checkSettings(paths, record);
  const reverted = failedSettingsFile.read(paths);
  return reverted !== undefined && isDeepStrictEqual(reverted.failed, settings)
    ? reverted.previous
    : settings;
}
