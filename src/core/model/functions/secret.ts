/**
 * The secrets of functions, as replicas store them and as sandboxes get them
 * (docs/internals/adr/0036-secrets.md). They belong to a function, not to a revision. The live secrets are
 * those in use, and staged ones wait for the next deployment. A stamp is a number that identifies a list of
 * values without revealing them.
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { hashText } from '../../../lib/lanes.ts';
import { limits } from '../../../lib/limits.ts';
import type { FunctionSpec } from '../function.ts';

/** A key that encrypts the values of secrets. It is itself stored only in encrypted form. */
export interface DataKey {
  readonly id: string;
  /**
   * The id of the key that encrypts this one. That key is in a file of the replicas, and not in the
   * replicated state.
   */
  readonly wrappedBy: string;
  /** The encrypted key, in base64. */
  readonly wrapped: string;
}

export interface Secret {
  /** The name of its variable. */
  readonly key: string;
  /** A counter that rises by one with each new value. */
  readonly version: number;
  readonly updatedMs: number;
  /** Whether the variable contains the path of a file with the value, instead of the value. */
  readonly asFile: boolean;
  /** The size of the value. */
  readonly bytes: number;
  /** The id of its {@link DataKey}. */
  readonly dataKey: string;
  /** The encrypted value, in base64. It begins with a random nonce. */
  readonly ciphertext: string;
}

/** The secrets of one function. Both lists are sorted by key. */
export interface FunctionSecrets {
  readonly name: FunctionName;
  /** The secrets of every sandbox of the function, whatever its revision. */
  readonly live: readonly Secret[];
  /** The complete list that the next deployment makes live, or undefined if nothing is staged. */
  readonly staged: readonly Secret[] | undefined;
}

export interface SecretValue extends Pick<Secret, 'key' | 'asFile'> {
  readonly value: Uint8Array;
}

export interface SecretsEdit {
  /** The edit waits for the next deployment. */
  readonly stage: boolean;
  readonly set: readonly Omit<Secret, 'version'>[];
  readonly remove: readonly string[];
}

/** Returns the secrets after the next deployment. */
export const nextSecrets = ({ live, staged }: FunctionSecrets): readonly Secret[] => staged ?? live;

export const findSecret = (secrets: readonly Secret[], key: string): Secret | undefined =>
  secrets.find((secret) => secret.key === key);

/**
 * Returns the secrets after an edit. An edit that is not staged also replaces a staged value of the same key.
 * A secret that is set to a ciphertext which it already has keeps its version.
 */
export function edited(current: FunctionSecrets, { stage, set, remove }: SecretsEdit): FunctionSecrets {
  const versioned = set.map((secret): Secret => {
    const stored = [current.live, nextSecrets(current)].flatMap((list) => findSecret(list, secret.key) ?? []);
    const same = stored.find(({ ciphertext }) => ciphertext === secret.ciphertext);
    return same ?? { ...secret, version: Math.max(0, ...stored.map(({ version }) => version)) + 1 };
  });
  const replaced = new Set([...remove, ...set.map(({ key }) => key)]);
  const apply = (list: readonly Secret[]): readonly Secret[] =>
    [...list.filter(({ key }) => !replaced.has(key)), ...versioned].sort((a, b) => (a.key < b.key ? -1 : 1));
  const live = stage ? current.live : apply(current.live);
  const next = apply(nextSecrets(current));
  return { name: current.name, live, staged: stampOf(next) === stampOf(live) ? undefined : next };
}

/** Returns the limit that the function's secrets exceed, now or after the next deployment. */
export function exceededLimit(secrets: FunctionSecrets): 'count' | 'bytes' | undefined {
  const lists = [secrets.live, nextSecrets(secrets)];
  if (lists.some((list) => list.length > limits.secrets)) return 'count';
  const sizes = lists.map((list) => list.reduce((sum, { bytes }) => sum + bytes, 0));
  return Math.max(...sizes) > limits.secretsBytes ? 'bytes' : undefined;
}

/** Returns the keys that are added, changed or removed, sorted. */
export function differingKeys(before: readonly Secret[], after: readonly Secret[]): string[] {
  const keys = new Set([...before, ...after].map(({ key }) => key));
  return [...keys]
    .filter((key) => findSecret(before, key)?.ciphertext !== findSecret(after, key)?.ciphertext)
    .sort();
}

/** This many characters at the start of a ciphertext are its nonce. */
const NONCE_CHARS = 16;

/**
 * Returns a number that identifies a list of values by their nonces, and so reveals nothing about them. It is
 * 0 for an empty list.
 */
export function stampOf(secrets: readonly Secret[]): number {
  if (secrets.length === 0) return 0;
  const [low, high] = hashText(secrets.map(({ ciphertext }) => ciphertext.slice(0, NONCE_CHARS)).join());
  return (high >>> 12) * 2 ** 32 + low + 1;
}

/** Returns the specification under which a sandbox with these secrets is placed and started. */
export function withSecretsStamp(spec: FunctionSpec, secretsStamp: number): FunctionSpec {
  return secretsStamp === 0 ? spec : { ...spec, sandbox: { secretsStamp, ...spec.sandbox } };
}

/** Explains why a text cannot be the key of a secret, or returns undefined if it can. */
export function secretKeyProblem(key: string): string | undefined {
  if (!/^[A-Za-z_]\w*$/.test(key) || key.length > limits.secretKeyChars)
    return `use up to ${limits.secretKeyChars} letters, digits and "_", and do not begin with a digit`;
  return /^(?:BATON_\w*|PORT|HOME)$/.test(key) ? `baton sets ${key} itself; use another name` : undefined;
}
