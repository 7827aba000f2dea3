/**
 * `baton volume restore`: prepares an empty directory, lets a worker fill and check it, and then offers it
 * (docs/operate/backup.md#restore-a-volume). The worker's job continues across a failover.
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient, ReplyOf, RequestOf } from '../../api/client/client.ts';
import { loadVolumesFile, VOLUME_MARKER } from '../../config/volumes.ts';
import {
  discardTarget,
  leftoverTarget,
  offerRestored,
  offerTarget,
  whileRestoring,
  withdrawTarget,
} from '../../hosting/volume-restore.ts';
import { find, withheldVolumes, type VolumeSite } from '../../hosting/volumes.ts';
import { isDamaged } from '../../lib/database-checks.ts';
import { BatonError, isTransient } from '../../lib/errors.ts';
import { holdsWithin, Obstacle, until } from '../../lib/waiting.ts';
import { systemClock } from '../../os/clock.ts';
import { withFlagNames } from '../arguments/field-names.ts';
import { usage } from '../arguments/flags.ts';
import type { Context } from '../context.ts';
import { volumesOf, type Volume } from '../summary/volumes.ts';
import { onInterrupt } from '../terminal/interrupt.ts';
import { printable } from '../terminal/terminal.ts';
import { backupAge, configuredTarget, demandSoleOffer, hidesData, type Found } from './restore-rules.ts';
import {
  isReported,
  lacksOf,
  REPORT_WAIT,
  sandboxesOf,
  untilReplaced,
  type Sandboxes,
} from './restore-waits.ts';

const POLLING = { everyMs: 300, progressEveryMs: 3_000 } as const;
const CANCEL_MS = 30_000;

export interface RestoreOrder {
  readonly name: string;
  readonly directory: string | undefined;
  readonly from: string;
  readonly isCheck: boolean;
  readonly isForced: boolean;
  /** Whether the directory is offered although a database fails its check. */
  readonly allowsDamage: boolean;
  /** Functions that may mount it, beside those that are bound to its data. */
  readonly allowed: readonly string[];
}

/** This machine, if it has workers of the cluster. */
export interface OwnMachine {
  readonly site: VolumeSite;
  readonly workers: readonly string[];
}

interface Restore extends RestoreOrder {
  readonly context: Context;
  readonly client: ApiClient;
  readonly found: Found;
  readonly signal: AbortSignal;
}

type JobRequest = Partial<RequestOf<'restoreVolume'>> & { readonly job: string; readonly worker: string };

interface Filled extends ReplyOf<'restoreVolume'> {
  /** Undefined: the files were not kept. */
  readonly path: string | undefined;
}

const NO_FIELDS = { name: '', id: '', from: '', targetName: '', targetId: '', marks: false };

export async function restoreVolume(
  context: Context,
  order: RestoreOrder,
  machine: OwnMachine | undefined,
): Promise<void> {
  const { name, from } = order;
  await context.withClient(async (client) => {
    const found = await withFlagNames({ from: '--from' }, () =>
      client.call('findVolumeBackup', { name, from }),
    );
    const stopping = new AbortController();
    const stopListening = onInterrupt(() => {
      context.progress('canceling the restore …');
      stopping.abort(new BatonError('canceled', `the restore of volume ${name} was interrupted`));
    });
    const restore = { ...order, context, client, found, signal: stopping.signal };
    report(restore, await carryOut(restore, machine).finally(stopListening));
    if (!order.isCheck)
      for (const line of await lacksOf(client, name).catch(() => [])) context.progress(printable(line));
  });
}

async function carryOut(restore: Restore, machine: OwnMachine | undefined): Promise<Filled> {
  const { client, name, directory, isCheck } = restore;
  if (isCheck && directory === undefined) return check(restore, machine);
  if (machine === undefined) return intoOffered(restore);
  // The key `volumes` of a worker's configuration takes precedence over the file that this command writes. A
  // volume that was just removed from that file is also still reported.
  const isGone = async (): Promise<boolean> => !(await isOfferedBy(client, machine, name));
  const usesFile =
    isCheck ||
    find(loadVolumesFile(machine.site.file), name) !== undefined ||
    (await holdsWithin(systemClock, isGone, { ...REPORT_WAIT, signal: restore.signal }));
  return usesFile
    ? whileRestoring(machine.site, name, () => onMachine(restore, machine))
    : intoOffered(restore);
}

/** From another machine, it prefers a worker of the volume, which has the key for its backups anyway. */
async function check(restore: Restore, machine: OwnMachine | undefined): Promise<Filled> {
  const { client, name } = restore;
  const offering = (await volumesOf(client)).flatMap((one) =>
    one.name === name && one.fault === '' ? one.workers : [],
  );
  const worker = await runningWorker(
    client,
    machine?.workers ?? (offering.length > 0 ? offering : undefined),
  );
  return { ...(await fill(restore, { job: `restore-${randomUUID()}`, worker })), path: undefined };
}

async function isOfferedBy(client: ApiClient, { workers }: OwnMachine, name: string): Promise<boolean> {
  return (await volumesOf(client)).some(
    (one) => one.name === name && one.workers.some((id) => workers.includes(id)),
  );
}

async function onMachine(restore: Restore, machine: OwnMachine): Promise<Filled> {
  const { context, client, name, directory, isCheck, found } = restore;
  const { site, workers } = machine;
  const worker = await runningWorker(client, workers);
  const leftover = leftoverTarget(site, name);
  if (leftover !== undefined) {
    context.progress(printable(`removing ${leftover.path}, which an interrupted restore has left`));
    for (const id of workers) await cancel(client, { job: leftover.id, worker: id });
    await discardTarget(site, leftover);
  }
  const allowed = isCheck ? [] : allowedOf(restore, site);
  if (!isCheck) await demandNothingHidden(restore, machine);
  const target = await offerTarget(site, name, directory);
  let isKept = false;
  let earlier: Sandboxes | undefined;
  try {
    const reply = await fill(restore, {
      job: target.id,
      worker,
      targetName: target.name,
      targetId: target.id,
    });
    if (isCheck) await withdrawTarget(site, target);
    else if (faultsOf(reply).length > 0 && !restore.allowsDamage) return { ...reply, path: undefined };
    else {
      // A restore may take hours, in which the old disk or host can return.
      await demandNothingHidden(restore, machine);
      const sandboxes = await sandboxesOf(client);
      restore.signal.throwIfAborted();
      const previous = await offerRestored(site, target, name, { id: found.id, for: allowed });
      earlier = sandboxes;
      if (previous !== undefined && existsSync(previous))
        context.progress(printable(`the earlier files stay in ${previous}`));
    }
    isKept = true;
    return { ...reply, path: target.path };
  } finally {
    if (!isKept) await discardTarget(site, target);
    await isReported(
      client,
      (volumes) =>
        volumes.every(({ id }) => id !== target.id) &&
        (isCheck || !isKept || volumes.some((one) => one.name === name && one.path === target.path)),
    );
    if (earlier !== undefined) await untilReplaced(client, name, earlier, context.progress, restore.signal);
  }
}

/** The worker fills a directory that the operator has offered, and writes its marker. */
async function intoOffered(restore: Restore): Promise<Filled> {
  const { context, client, name, directory, isCheck, found } = restore;
  if (restore.allowed.length > 0)
    throw usage('--for', 'has no effect on a volume of a worker’s configuration', 'set its key for there');
  if (restore.allowsDamage)
    throw usage(
      '--allow-damaged',
      'works only on the volume’s host',
      'omit it, and follow the hint about the marker',
    );
  const status = await client.call('getStatus', { brief: true, quick: true });
  const target = configuredTarget(status, name, directory, isCheck, found);
  if (!isCheck) demandSoleOffer(status, name, found, target.workers, Date.now());
  const earlier = await sandboxesOf(client);
  const reply = await fill(restore, {
    job: `restore-${randomUUID()}`,
    worker: await runningWorker(client, target.workers),
    targetName: target.name,
    targetId: target.id,
    marks: !isCheck,
  });
  const [fault] = faultsOf(reply);
  if (!isCheck && fault !== undefined)
    throw damaged(
      name,
      fault,
      `empty ${target.path} but for its marker, and choose another backup with --from; or, to serve these files anyway, write ${found.id} into its ${VOLUME_MARKER}`,
    );
  const isOffered = (one: Volume): boolean => one.name === name && one.id === found.id && one.fault === '';
  if (!isCheck && !(await isReported(client, (volumes) => volumes.some(isOffered))))
    throw new BatonError(
      'conflict',
      `volume ${name} is restored in ${target.path}, but its worker does not offer it`,
      {
        hint: `remove the volume’s key id from the worker’s configuration; or, on its host, run baton volume remove ${name}, and baton volume add ${name} ${target.path} --for ${target.allowed.join()}`,
      },
    );
  if (!isCheck) await untilReplaced(client, name, earlier, context.progress, restore.signal);
  return { ...reply, path: target.path };
}

/** @param workers those to choose from; by default all */
async function runningWorker(client: ApiClient, workers: readonly string[] | undefined): Promise<string> {
  const { rows } = await client.call('listWorkers', {});
  const worker = rows.find(({ id, state }) => state === 'alive' && (workers?.includes(id) ?? true));
  if (worker !== undefined) return worker.id;
  throw new BatonError(
    'conflict',
    `the restore needs ${workers === undefined ? 'a worker' : `worker ${workers.join(' or ')}`}, and none is running`,
    {
      hint: 'start one; baton status shows the workers',
    },
  );
}

function allowedOf({ name, allowed, found }: Restore, site: VolumeSite): string[] {
  const before = find(loadVolumesFile(site.file), name) ?? find(withheldVolumes(site), name);
  const all = [...new Set([...(before?.for ?? found.functions), ...allowed])];
  if (all.length > 0) return all;
  throw usage(
    '--for',
    `missing, and no function is bound to this data of ${name}`,
    'name the function that may mount it',
  );
}

async function demandNothingHidden(
  { client, name, found, isForced }: Restore,
  { site, workers }: OwnMachine,
): Promise<void> {
  const status = await client.call('getStatus', { brief: true, quick: true });
  demandSoleOffer(status, name, found, workers, Date.now());
  const offered = find(loadVolumesFile(site.file), name);
  const { path } = offered ?? find(withheldVolumes(site), name) ?? {};
  if (isForced || path === undefined) return;
  // The directory itself decides, because a report is some seconds old. But a hung disk would block this
  // process.
  const isHung = status.volumes.some((one) => one.name === name && one.fault === 'its disk does not respond');
  if (!isHung && existsSync(join(path, VOLUME_MARKER)))
    throw hidesData(name, path, offered !== undefined, found, Date.now());
}

/** Runs the job. If it throws, the job has ended, unless its worker cannot be reached. */
async function fill(restore: Restore, job: JobRequest): Promise<ReplyOf<'restoreVolume'>> {
  const { context, client, name, from, found, isCheck, signal } = restore;
  context.progress(
    `${isCheck ? 'checking' : 'restoring'} volume ${name} from ${backupAge(found, Date.now())}`,
  );
  const request = { ...NO_FIELDS, name, id: found.id, from, ...job };
  let action = 'start';
  const attempt = async (): Promise<ReplyOf<'restoreVolume'> | Obstacle> => {
    try {
      const reply = await client.call('restoreVolume', { ...request, action });
      action = 'follow';
      return reply.state === 'running' ? new Obstacle(reply.message) : reply;
    } catch (error) {
      if (action === 'follow' && isTransient(error)) return new Obstacle('waiting for the leader');
      throw error;
    }
  };
  const reply = await until(systemClock, attempt, { ...POLLING, signal, progress: context.progress }).catch(
    async (error: unknown) => {
      await cancel(client, job);
      throw error;
    },
  );
  if (reply.state === 'done') return reply;
  throw new BatonError(
    'io',
    `the restore of volume ${name} ${reply.state === 'failed' ? 'failed' : 'was interrupted'}: ${reply.message}`,
    {
      hint: reply.hint || 'nothing was replaced; run the command again',
    },
  );
}

async function cancel(client: ApiClient, { job, worker }: JobRequest): Promise<void> {
  await client
    .call('restoreVolume', { ...NO_FIELDS, action: 'cancel', job, worker }, CANCEL_MS)
    .catch(() => undefined);
}

const faultsOf = ({ databases }: ReplyOf<'restoreVolume'>): string[] =>
  databases.filter(isDamaged).map(({ path, check }) => `${path}: ${check}`);

const damaged = (name: string, fault: string, hint: string): BatonError =>
  new BatonError('damaged', `the backup of volume ${name} has a damaged database: ${fault}`, { hint });

function report({ context, name, found, isCheck, from, allowsDamage }: Restore, filled: Filled): void {
  const { path, backup, databases } = filled;
  const faults = faultsOf(filled);
  const age = backupAge(filled, Date.now());
  const lines = databases.map((database) => `database ${database.path}: ${database.check}`);
  if (isCheck && faults.length === 0)
    lines.push(
      `volume ${name} can be restored from ${age}${path === undefined ? '' : `; its files are in ${path}`}`,
    );
  else if (faults.length === 0 || allowsDamage) lines.push(`volume ${name} restored in ${path} from ${age}`);
  context.value(
    { name, id: found.id, path: path ?? '', backup: backup?.id, createdMs: backup?.createdMs, databases },
    () => lines.map((line) => `${printable(line)}\n`).join(''),
  );
  if (backup?.incomplete === true)
    context.progress('warning: this backup is incomplete, so it may lack files, or have a torn database');
  if (from === '' && found.later > 0)
    context.progress('warning: there are later backups, which are incomplete; baton backups list shows them');
  if (faults[0] !== undefined && !allowsDamage)
    throw damaged(
      name,
      faults[0],
      'nothing was replaced; choose another backup with --from, or restore it anyway with --allow-damaged',
    );
}
