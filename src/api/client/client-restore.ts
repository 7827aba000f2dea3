/** Restores a backup through the API. Each step leaves alone what is there already, so a restore can be repeated. */
import { triggerText } from '../../core/model/trigger.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { renamedToken, type BackupContents } from '../resources/backup-file.ts';
import type { ApiClient } from './client.ts';
import { checkRestore } from './restore-check.ts';

export { readBackup, type BackupContents } from '../resources/backup-file.ts';

/** Functions restored at the same time, so that their commands share writes to the log. */
const AT_ONCE = 8;
const KEYS_AT_ONCE = 64;
/** `baton host init` creates one of these tokens, so the backup and the new cluster both have it. */
const INIT_TOKENS: ReadonlySet<string> = new Set(['operator', 'host-operator']);

export interface Restored {
  /** The new names of tokens, by their names in the backup. */
  readonly renamed: ReadonlyMap<string, string>;
  /** Settings that do not work with the cluster's configuration, and stream triggers that wait. */
  readonly warnings: readonly string[];
}

/**
 * @param onProgress called with the numbers of functions done, of bytes uploaded and, at the end, of keys done
 * @throws BatonError `already-exists`, before anything is changed, if the cluster has what this backup did not bring; `not-found` if it
 *   lacks the key of the secrets
 */
export async function restoreBackup(
  client: Pick<ApiClient, 'call' | 'upload' | 'restore'>,
  contents: BackupContents,
  onProgress: (done: number, bytes: number, keysDone?: number) => void,
): Promise<Restored> {
  const { tokens, functions, artifacts, keys, dataKeys, secrets, quotas } = contents;
  const oldTokens = (await client.call('listTokens', {})).rows.map(({ name }) => name);
  const old = new Set((await client.call('listFunctions', { brief: true })).rows.map(({ name }) => name));
  const foreign = [...old].find((name) => !functions.has(name));
  if (foreign !== undefined)
    throw new BatonError(
      'already-exists',
      `the cluster has a function ${foreign} that is not in the backup`,
      {
        hint: 'restore into a new cluster, or delete the function first',
      },
    );
  const warnings = await checkRestore(client, contents, old);

  let [done, bytes] = [0, 0];
  const uploads = new Map<string, Promise<unknown>>();
  const upload = async (digest: string): Promise<void> => {
    const artifact = artifacts.get(digest);
    // The leader then refuses the entry, and names the digest.
    if (artifact === undefined) return;
    let counted = 0;
    const onSent = (sent: number): void => {
      bytes += sent - counted;
      counted = sent;
      onProgress(done, bytes);
    };
    if (!uploads.has(digest)) uploads.set(digest, client.upload(artifact, digest, onSent));
    await uploads.get(digest);
  };
  const restoreFunction = async (name: string): Promise<void> => {
    for (const { entry, parts } of functions.get(name) ?? []) {
      if (!old.has(name)) for (const part of parts) await upload(part);
      await client.restore(entry.subarray());
    }
    onProgress(++done, bytes);
  };

  // First what is there by name: it is only compared.
  await inParallel([...old], restoreFunction);
  const oldQuotas = quotas.size === 0 ? [] : (await client.call('listQuotas', {})).rows;
  const restoreQuota = async (prefix: string): Promise<void> => {
    const entry = quotas.get(prefix);
    if (entry !== undefined) await client.restore(entry.subarray());
  };
  await inParallel(oldQuotas, ({ prefix }) => restoreQuota(prefix));
  const clashing = await clashingTokens(client, tokens, oldTokens);
  if (dataKeys !== undefined) {
    const restoreSecrets = async (name: string): Promise<void> => {
      for (const { entry } of secrets.get(name) ?? []) await client.restore(entry.subarray());
    };
    const present = new Set((await client.call('listSecrets', { name: '' })).rows.map(({ name }) => name));
    await inParallel([...present], restoreSecrets);
    // The first change: without the right key, the restore ends here.
    await client.restore(dataKeys.entry.subarray());
    await inParallel(
      [...secrets.keys()].filter((name) => !present.has(name)),
      restoreSecrets,
    );
    const { certificates, acme, receivers, schedules } = contents;
    // Before the account and the routes, so that nothing is ordered again.
    await inParallel(certificates, (entry) => client.restore(entry.subarray()), KEYS_AT_ONCE);
    for (const entry of [...acme, ...receivers, ...schedules]) await client.restore(entry.subarray());
  }
  await inParallel(
    [...tokens].filter(([name]) => !clashing.has(name)),
    ([, entry]) => client.restore(entry.subarray()),
  );
  // Before the functions, whose minimums start at once.
  await inParallel([...quotas.keys()], restoreQuota);
  const renamed = new Map<string, string>();
  for (const [name, entry] of clashing) {
    // The same for a repeated restore.
    let other = `${name}-restored`;
    for (let count = 2; tokens.has(other); count++) other = `${name}-restored-${count}`;
    await client.restore(renamedToken(entry, other));
    renamed.set(name, other);
  }
  await inParallel(
    [...functions.keys()].filter((name) => !old.has(name)),
    restoreFunction,
  );
  let keysDone = 0;
  const restoreKey = async (entry: BackupContents['keys'][number]): Promise<void> => {
    await client.restore(entry.subarray());
    onProgress(done, bytes, ++keysDone);
  };
  await inParallel(keys, restoreKey, KEYS_AT_ONCE);
  for (const entry of contents.audit) await client.restore(entry.subarray());
  return { renamed, warnings: [...warnings, ...(await streamProblems(client, contents))] };
}

/** The restored stream triggers that do not read. Most wait for their position, which is not in a backup. */
async function streamProblems(
  client: Pick<ApiClient, 'call'>,
  { streamTriggers }: BackupContents,
): Promise<string[]> {
  const lines: string[] = [];
  for (const [name, streams] of streamTriggers) {
    const texts = new Set(streams.map(triggerText));
    for (const { trigger, problem } of (await client.call('getFunction', { name })).triggers)
      if (problem !== '' && texts.has(trigger)) lines.push(`${name}: ${trigger}: ${problem}`);
  }
  return lines;
}

/** @returns the entries of the tokens of `baton host init` that the cluster has with another secret @throws BatonError for any other token */
async function clashingTokens(
  client: Pick<ApiClient, 'restore'>,
  tokens: BackupContents['tokens'],
  present: readonly string[],
): Promise<ReadonlyMap<string, Uint8Array>> {
  const clashing = new Map<string, Uint8Array>();
  await inParallel(present, async (name) => {
    const entry = tokens.get(name)?.subarray();
    if (entry === undefined) return;
    await client.restore(entry).catch((error: unknown) => {
      if (!isBatonError(error, 'already-exists')) throw error;
      if (INIT_TOKENS.has(name)) return void clashing.set(name, entry);
      throw new BatonError(
        'already-exists',
        `a token named ${name} already exists, and differs from the backup's`,
        {
          hint: `first run baton token revoke ${name}`,
        },
      );
    });
  });
  return clashing;
}

/** After a failure nothing more is begun, and what was begun is waited for. */
async function inParallel<T>(
  items: readonly T[],
  work: (item: T) => Promise<unknown>,
  atOnce = AT_ONCE,
): Promise<void> {
  const queue = items.values();
  const failures: unknown[] = [];
  const run = async (): Promise<void> => {
    for (const item of queue)
      if (failures.length === 0) await work(item).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: atOnce }, run));
  if (failures.length > 0) throw failures[0];
}
