/** A leader of an earlier release drops function keys that it does not know, without an error. So the client refuses them. */
import { withoutDefaults } from '../../core/model/settings.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { documentFromWire } from '../resources/document.ts';

/** The releases f1505d3 and 8021aab both report it. */
const OLD_VERSION = '0.1.0';
const NEWER_KEYS = [
  'port',
  'args',
  'startTimeoutMs',
  'scratchMiB',
  'hostPorts',
  'user',
  'bufferBodyMiB',
  'keepPausedMs',
  'secrets',
];

/**
 * Any replica may lead when the deployment arrives, so all must know its keys.
 * @param readStatus is called only if the function has such a key, or an artifact that an earlier worker cannot fetch
 * @param options newer fields of the request itself
 * @throws BatonError `unsupported` that names the keys
 */
export async function demandKnownKeys(
  message: api.FunctionDocument,
  readStatus: () => Promise<api.ClusterStatus>,
  options: readonly string[] = [],
): Promise<void> {
  const document = documentFromWire(message);
  const keys = [
    ...options,
    ...NEWER_KEYS.filter((key) => Object.hasOwn(document, key)),
    ...Object.keys(withoutDefaults(message.settings) ?? {}),
  ];
  const isLarge = message.runtime !== 'image' && (message.artifactBytes ?? 0) > limits.smallArtifactBytes;
  if (keys.length === 0 && !isLarge) return;
  const { replicas } = await readStatus();
  const old = replicas.find(({ version }) => version === OLD_VERSION);
  if (old === undefined) return;
  if (isLarge)
    throw new BatonError(
      'unsupported',
      `${message.name}: replica ${old.id} runs baton ${OLD_VERSION}, which runs no artifact over ${limits.smallArtifactBytes / 1_048_576} MiB`,
      { hint: 'upgrade all replicas and at least one worker first' },
    );
  throw new BatonError(
    'unsupported',
    `${message.name}: replica ${old.id} runs baton ${OLD_VERSION}, which would ignore ${keys.join(', ')}`,
    { hint: 'upgrade all replicas first, or omit these keys' },
  );
}

/** Explains why a function cannot get one of these keys at the moment. Undefined: it can. */
export function obstacleToNewerKeys({ replicas }: api.ClusterStatus): string | undefined {
  for (const { id, role, version } of replicas) {
    if (role === 'unreachable') return `replica ${id} is unreachable`;
    if (version === OLD_VERSION) return `replica ${id} runs baton ${OLD_VERSION}`;
  }
  return undefined;
}
