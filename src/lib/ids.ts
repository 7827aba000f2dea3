/**
 * Branded identifiers, and the one place that decides which names are allowed. Names become NATS subject
 * tokens, host labels, file names and path segments, so the alphabet is that of a DNS label: no `.`, `*`,
 * `>`, space or CR/LF can ever reach a subject.
 */
import { BatonError } from './errors.ts';

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

export type ClusterId = Branded<string, 'ClusterId'>;
export type ReplicaId = Branded<string, 'ReplicaId'>;
export type WorkerId = Branded<string, 'WorkerId'>;
export type DataPlaneId = Branded<string, 'DataPlaneId'>;
export type FunctionName = Branded<string, 'FunctionName'>;
/** Names are reused, uids never: the id of the function's first revision. */
export type FunctionUid = Branded<number, 'FunctionUid'>;
/** See {@link revisionId}. */
export type RevisionId = Branded<number, 'RevisionId'>;
export type SandboxId = Branded<string, 'SandboxId'>;
/** Lower-case hex SHA-256, 64 characters. */
export type Digest = Branded<string, 'Digest'>;

const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const DIGEST = /^[0-9a-f]{64}$/;

export function isLabel(text: string): boolean {
  return LABEL.test(text);
}

const KEY = /^[A-Za-z0-9](?:[A-Za-z0-9._/-]{0,61}[A-Za-z0-9])?$/;
const VALUE = /^[A-Za-z0-9._-]{0,63}$/;

/** The name of a label that workers carry and functions select by, such as `disk` or `example.com/zone`. */
export const isLabelKey = (text: string): boolean => KEY.test(text);
export const isLabelValue = (text: string): boolean => VALUE.test(text);
export const LABEL_KEY_HINT =
  'use 1 to 63 letters, digits, ".", "_", "/" and "-", beginning and ending with a letter or digit';
export const LABEL_VALUE_HINT = 'use up to 63 letters, digits, ".", "_" and "-"';

/** @throws BatonError `invalid-argument` whose message names the field and says what is allowed. */
function label(text: string, path: string): string {
  if (!LABEL.test(text)) {
    throw new BatonError(
      'invalid-argument',
      `${path}: ${JSON.stringify(text.slice(0, 80))} is not a valid name`,
      {
        fields: { path },
        hint: 'use 1 to 63 characters from a-z, 0-9 and "-", beginning and ending with a letter or digit',
      },
    );
  }
  return text;
}

export const clusterId = (text: string, path = 'cluster'): ClusterId => label(text, path) as ClusterId;
export const replicaId = (text: string, path = 'replica'): ReplicaId => label(text, path) as ReplicaId;
export const workerId = (text: string, path = 'worker'): WorkerId => label(text, path) as WorkerId;
export const dataPlaneId = (text: string, path = 'dataPlane'): DataPlaneId =>
  label(text, path) as DataPlaneId;
export const functionName = (text: string, path = 'name'): FunctionName => label(text, path) as FunctionName;
export const sandboxId = (text: string, path = 'sandbox'): SandboxId => label(text, path) as SandboxId;
export const tokenName = (text: string): string => label(text, 'name');
export const functionUid = (id: number): FunctionUid => id as FunctionUid;

const INDEXES_PER_EPOCH = 2 ** 36;

/**
 * The id of a revision whose command proposes none (control-plane/functions/revision-ids.ts): the command's
 * Raft index, and the epoch. Format 1 counts as epoch 0.
 */
export function revisionId(index: number, epoch = 0): RevisionId {
  return (epoch * INDEXES_PER_EPOCH + index) as RevisionId;
}

export const isDigest = (text: string): text is Digest => DIGEST.test(text);

export function digest(text: string, path = 'digest'): Digest {
  if (!DIGEST.test(text)) {
    throw new BatonError('invalid-argument', `${path}: not a SHA-256 digest`, {
      fields: { path },
      hint: 'use 64 lower-case hexadecimal digits',
    });
  }
  return text as Digest;
}

/** The name of a background process. */
export function isProcessName(text: string): boolean {
  return /^[A-Za-z][\w-]{0,31}$/.test(text) && !['web', 'release', 'run'].includes(text);
}

/** The data planes of host 3 are `dp3`, `dp3-2`, `dp3-3` and so on. */
export function dataPlaneIdsOf(host: number, count = 1): DataPlaneId[] {
  return Array.from(
    { length: count },
    (_, i) => (i === 0 ? `dp${host}` : `dp${host}-${i + 1}`) as DataPlaneId,
  );
}
