/** Runs restic on one repository (https://restic.readthedocs.io/en/stable/075_scripting.html). */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { OwnedBackup } from '../../../core/backups/repositories.ts';
import type { JobProgress } from '../../../core/model/cluster/job.ts';
import { BatonError } from '../../../lib/errors.ts';
import { limits } from '../../../lib/limits.ts';
import { textOf } from '../../../os/kernel-files.ts';
import type { Access } from '../steps.ts';
import { printable, type StepContext } from './context.ts';
import { proxyVariables, trustedBy } from './store.ts';

export const EXIT = { unreadFiles: 3, noRepository: 10, locked: 11, wrongPassword: 12 } as const;
export const TAGS = { complete: 'complete', incomplete: 'incomplete' } as const;

/** A store that refuses the first request this often is not worth a quarter of an hour of retries. */
const OPENING_RETRIES = 3;
const ACTIVITY = { everyMs: 10_000, bytes: 1_048_576 } as const;
const KEPT_ERRORS = 20;
/** Each core costs memory for buffers. */
const MAX_CORES = 4;

/** The fields of restic's messages that are used here. */
export interface ResticMessage {
  readonly message_type?: string;
  readonly message?: string;
  readonly error?: { readonly message?: string };
  readonly item?: string;
  readonly during?: string;
  readonly total_bytes?: number;
  readonly bytes_done?: number;
  readonly bytes_restored?: number;
  readonly files_done?: number;
  readonly files_restored?: number;
  readonly snapshot_id?: string;
  readonly total_bytes_processed?: number;
  readonly data_added_packed?: number;
  readonly path?: string;
  readonly size?: number;
  readonly ctime?: string;
}

interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags?: readonly string[];
}

export interface ResticRun {
  readonly command: string;
  readonly code: number | null;
  /** The last line of its output that is JSON: a summary or a list. */
  readonly result: unknown;
  /** The files and directories that `ls` has listed. */
  readonly nodes: readonly ResticMessage[];
  /** The first errors of single files, without the files that have vanished. */
  readonly errors: readonly ResticMessage[];
  readonly complaint: string;
}

export class Restic {
  readonly #context: StepContext;
  readonly #env: Readonly<Record<string, string>>;
  readonly #secrets: readonly string[];

  constructor({ repository, route }: Access, context: StepContext) {
    const { endpoint, bucket, prefix, password, secretAccessKey, sessionToken } = repository;
    const { stage } = context;
    const authorities = join(stage, 'authorities.pem');
    writeFileSync(authorities, trustedBy(route).join('\n'));
    const path = [bucket, ...prefix.split('/')].map(encodeURIComponent).join('/');
    this.#context = context;
    this.#secrets = [password, secretAccessKey, sessionToken, URL.parse(route.proxy)?.password ?? ''].filter(
      Boolean,
    );
    this.#env = {
      ...process.env,
      ...proxyVariables(route),
      RESTIC_REPOSITORY: `s3:${new URL(endpoint).origin}/${path}`,
      RESTIC_PASSWORD: password,
      RESTIC_CACERT: authorities,
      RESTIC_CACHE_DIR: join(stage, 'cache'),
      RESTIC_PROGRESS_FPS: '2',
      AWS_ACCESS_KEY_ID: repository.accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: sessionToken,
      AWS_DEFAULT_REGION: repository.region,
      HOME: stage,
      TMPDIR: stage,
      TZ: 'UTC',
      GOMAXPROCS: String(Math.min(MAX_CORES, availableParallelism())),
      GOMEMLIMIT: `${Math.round(limits.jobMemoryMiB * 0.7)}MiB`,
    };
  }

  async run(phase: JobProgress['phase'], command: string, ...args: readonly string[]): Promise<ResticRun> {
    const { restic, stage, signal, report } = this.#context;
    signal.throwIfAborted();
    const argv = [command, '--json', '--option=s3.bucket-lookup=path', ...args];
    const child = spawn(restic, argv, { cwd: stage, env: this.#env, stdio: ['ignore', 'pipe', 'pipe'] });
    // At SIGINT it removes its lock.
    const interrupt = (): void => void child.kill('SIGINT');
    signal.addEventListener('abort', interrupt);
    const errors: ResticMessage[] = [];
    const nodes: ResticMessage[] = [];
    let result: unknown;
    let complaint = '';
    let retries = 0;
    let status: ResticMessage = {};
    const advance = (): void => report(phase, status.bytes_done ?? status.bytes_restored, status.total_bytes);
    createInterface({ input: child.stdout }).on('line', (line) => {
      const message = parsed(line);
      if (message?.message_type === 'node') nodes.push(message);
      else if (message?.message_type !== 'status') result = message ?? result;
      else if (countsOf(message) !== countsOf(status)) {
        status = message;
        advance();
      }
    });
    createInterface({ input: child.stderr }).on('line', (line) => {
      const message = parsed(line);
      if (message?.message_type === 'error') {
        if (errors.length < KEPT_ERRORS && isLoss(message)) errors.push(message);
      } else if (retries < OPENING_RETRIES && line.trim() !== '') {
        complaint = message?.message ?? line;
        if (/<config\/.*retrying/.test(line) && ++retries === OPENING_RETRIES) interrupt();
      }
    });
    const watch = onActivity(child.pid, advance);
    try {
      const [code] = (await once(child, 'close')) as [number | null];
      signal.throwIfAborted();
      if (child.signalCode === 'SIGKILL') complaint = 'it was killed, perhaps for lack of memory';
      return { command, code, result, nodes, errors, complaint };
    } finally {
      clearInterval(watch);
      signal.removeEventListener('abort', interrupt);
    }
  }

  /**
   * Returns the backups, the oldest first. Snapshots that baton has not made are left out.
   * @returns undefined if there is no repository
   */
  async backups(phase: JobProgress['phase']): Promise<(OwnedBackup & Pick<Snapshot, 'paths'>)[] | undefined> {
    const run = await this.run(phase, 'snapshots', '--no-lock');
    if (run.code === EXIT.noRepository) return undefined;
    this.demand(run);
    return (run.result as Snapshot[])
      .filter(({ tags = [] }) => tags.includes(TAGS.complete) || tags.includes(TAGS.incomplete))
      .map(({ id, time, hostname, paths, tags = [] }) => ({
        id,
        createdMs: Date.parse(time),
        isComplete: tags.includes(TAGS.complete),
        owner: hostname,
        paths,
      }))
      .sort((a, b) => a.createdMs - b.createdMs);
  }

  /** @throws BatonError unless the run has succeeded */
  demand(run: ResticRun): void {
    if (run.code === 0) return;
    if (run.code !== EXIT.wrongPassword) throw new BatonError('io', this.explain(run));
    throw new BatonError('damaged', 'the volume’s repository does not open with this cluster’s password', {
      hint: 'check that nothing else writes below the prefix of the volumes’ backups',
    });
  }

  explain({ command, code, complaint, errors }: ResticRun): string {
    const parts = [complaint.replace(/^Fatal: /, '') || `exit ${code}`, errors[0]?.error?.message];
    const text = parts.filter(Boolean).join(': ');
    const masked = this.#secrets.reduce((all, secret) => all.replaceAll(secret, '***'), text);
    return `restic ${command}: ${printable(masked, 400)}`;
  }
}

function parsed(line: string): ResticMessage | undefined {
  try {
    return /^[[{]/.test(line) ? (JSON.parse(line) as ResticMessage) : undefined;
  } catch {
    return undefined;
  }
}

const countsOf = (status: ResticMessage): string =>
  [
    status.bytes_done,
    status.bytes_restored,
    status.files_done,
    status.files_restored,
    status.total_bytes,
  ].join();

/** A file that was deleted during a backup is no loss, and the scan only estimates the total. */
const isLoss = ({ during, error }: ResticMessage): boolean =>
  during !== 'scan' &&
  !(during === 'archival' && (error?.message ?? '').endsWith('no such file or directory'));

/** restic reports nothing while it prunes or verifies. On Linux, its reads show that it works. */
function onActivity(pid: number | undefined, advance: () => void): NodeJS.Timeout {
  let seen = 0;
  return setInterval(() => {
    const bytes = Number(/^rchar: (\d+)/.exec(textOf(`/proc/${pid}/io`))?.[1] ?? 0);
    if (bytes - seen >= ACTIVITY.bytes) advance();
    seen = bytes;
  }, ACTIVITY.everyMs);
}
