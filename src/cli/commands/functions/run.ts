/**
 * `baton run` starts a command in a new sandbox of a function. `baton runs` lists and stops such commands,
 * and `baton restart` replaces all sandboxes.
 */
import { constants } from 'node:os';
import { Option } from 'commander';
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, Run, RunEnd } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { functionName, sandboxId } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';
import { durationText } from '../../../lib/quantities.ts';
import { until } from '../../../lib/waiting.ts';
import { attach, hasTerminal, terminalSize } from '../../progress/attached-run.ts';
import type { Context } from '../../context.ts';
import { ExitStatus } from '../../terminal/exit-status.ts';
import { duration, usage, wholeNumber } from '../../arguments/flags.ts';
import { onInterrupt } from '../../terminal/interrupt.ts';
import { working } from '../../progress/progress.ts';
import { counted } from '../../terminal/quantities.ts';
import { commandOf } from '../../arguments/run-words.ts';
import { RUN_COLUMNS } from '../../summary/processes.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { warnOfDiscardedRows, warnSilent } from './answers.ts';
import { demandRunningProcesses } from './processes.ts';

const STOP_POLL_MS = 100;

interface RunFlags {
  readonly revision?: number;
  readonly timeout?: number;
  readonly detach?: boolean;
  /** Undefined: if there is a terminal here. */
  readonly tty?: boolean;
}

const RUNS_HELP = `
Ctrl-C in baton deploy stops its release command. If that client is only cut off, the command runs
to its end. A second deployment waits for the first, and then runs its own.

If the worker of a release command is lost, the deployment fails, and the command is not repeated.
It may still be running there, so further deployments are refused until that worker reports again
or releaseTimeout has passed. If you know that the worker is off, run baton runs stop ID --force.
`;

const RESTART_HELP = `
Each sandbox stops after its replacement is ready. Paused sandboxes and templates are discarded.
A restart adds no revision, and runs no release command.
`;

export function addRunCommands(program: UserCommand): void {
  program
    .command('run')
    .summary('run a command or a shell with a function’s code and secrets')
    .description('run a command in a new sandbox with a function’s code, variables, secrets and network')
    .argument('<name>', 'function name')
    .argument(
      '[command...]',
      'after --: a program and its arguments, or one line for the shell (default: a shell)',
    )
    .option(
      '--revision <n>',
      'use this revision (default: the one with the most traffic)',
      wholeNumber('--revision'),
    )
    .option(
      '--timeout <time>',
      `stop the command after this time, with exit status 124 (default: ${durationText(limits.runMs)})`,
      duration('--timeout'),
    )
    .option('-d, --detach', 'print the ID of the run and leave it running; its output goes to the logs')
    .option('-i, --interactive', 'pass the input on, as it always is; for the habit of writing -it')
    .addOption(new Option('-t, --tty', 'give the command a terminal (default: if input and output are one)'))
    .option('-T, --no-tty', 'give the command pipes, even at a terminal')
    .addHelpText(
      'after',
      `
The exit status is the command's. In a jail, files that it writes are gone when it ends.
NAME=VALUE before the program sets a variable. BATON_PROCESS is run, release or a process' name.
The name of a Procfile's line runs that line; with arguments, or in an image, a program of that
name wins. In an image without /bin/sh, give a program and arguments without quotes or variables.

Without a terminal, Ctrl-C stops the run. It also stops when this client has been gone for a
minute, but continues through a change of leader. If its worker is lost, the outcome is unknown.
A terminal needs a Linux worker.

A run can read the secrets, so it needs a token that may deploy the function. The audit list has
the program's name, without its arguments. The input and output of an attached run are in no log.

Examples:
  baton run shop -- python manage.py createsuperuser
  baton run shop
  baton run shop -- 'pg_dump "$DATABASE_URL"' > shop.sql
  baton run shop --detach --timeout 2h -- python manage.py reindex
`,
    )
    .runs(run);
  const runs = program
    .command('runs')
    .description('list and stop one-off commands and release commands')
    .addHelpText('after', RUNS_HELP);
  runs
    .command('list', { isDefault: true })
    .description('list the running commands, and those that have ended under this leader')
    .argument('[name]', 'function name (default: all)')
    .runs(async (context, name: string = '') => {
      const { rows } = await context.call('listRuns', { function: name && functionName(name) });
      context.rows(rows, RUN_COLUMNS, 'no runs', { rows });
    });
  runs
    .command('stop')
    .description(`send SIGTERM to a command, and kill it after ${durationText(limits.runGraceMs)}`)
    .argument('<id>', 'ID of the run')
    .option('--force', 'for a release command whose worker is off: let the next one start')
    .runs(stop);
  program
    .command('restart')
    .description('replace the sandboxes and processes of a function, without losing a request')
    .argument('<name>', 'function name')
    .addHelpText('after', RESTART_HELP)
    .runs(restart);
}

async function run(context: Context, name: string, words: readonly string[], flags: RunFlags): Promise<void> {
  const { revision, timeout: timeoutMs, detach = false } = flags;
  if (detach && words.length === 0) throw usage('--detach', 'needs a command', 'write it after --');
  if (detach && flags.tty === true)
    throw usage('--tty', 'a detached run has no terminal', 'remove one of the two');
  if (!detach && context.isStructured)
    throw usage('--json', 'the output is the command’s own', 'remove it, or add --detach');
  const isTerminal = !detach && (flags.tty ?? hasTerminal());
  const request = {
    name: functionName(name),
    command: commandOf(words),
    revision,
    timeoutMs,
    attach: !detach,
    ...(isTerminal && { terminal: terminalSize(), term: process.env['TERM'] || undefined }),
  };
  // In a script, the errors are the command's alone.
  if (!detach && context.terminal.ticker?.isTerminal !== true) context.omitClusterName();
  await context.withClient(async (client) => {
    const starting = working(context.terminal, () => {
      if (context.terminal.ticker?.isTerminal !== true) context.terminal.ticker?.show(undefined);
      return client.mutate('startRun', request);
    });
    const stopping = stopOnInterrupt(client, starting);
    try {
      const started = await starting;
      if (detach) return tellDetached(context, started);
      const end = await attach(client, started, {
        isTerminal: isTerminal && process.stdin.isTTY,
        onClosedOutput: stopping.stop,
      });
      return finish(context, started, end, stopping);
    } catch (error) {
      if (!(error instanceof ExitStatus)) stopping.stop();
      throw error;
    } finally {
      await stopping.end();
    }
  });
}

interface Stopping {
  readonly stop: () => void;
  /** This client has asked for the end. */
  isAsked(): boolean;
  /** The signal that this process got. */
  signal(): NodeJS.Signals | undefined;
  end(): Promise<void>;
}

/** Also if the signal comes while the run is starting. */
function stopOnInterrupt(client: ApiClient, starting: Promise<Run>): Stopping {
  let stopped: Promise<unknown> | undefined;
  let signal: NodeJS.Signals | undefined;
  const stop = (): void => {
    stopped ??= starting
      .then(({ id }) => client.call('stopRun', { id, force: false }, limits.runGraceMs))
      .catch(() => undefined);
  };
  const release = onInterrupt((got) => {
    signal = got;
    stop();
  });
  return {
    stop,
    isAsked: () => stopped !== undefined,
    signal: () => signal,
    async end() {
      await stopped;
      release();
    },
  };
}

function tellDetached(context: Context, started: Run): void {
  context.value(started, () => `${started.id}\n`);
  context.progress(`baton logs --sandbox ${started.id} --follow shows its output`);
}

function finish(
  context: Context,
  { id }: Run,
  { exitStatus, reason, discarded }: RunEnd,
  stopping: Stopping,
): void {
  const signal = stopping.signal();
  if (signal !== undefined) throw new ExitStatus(128 + constants.signals[signal]);
  if (stopping.isAsked()) return;
  if (exitStatus === undefined) throw new BatonError('trial-failed', `${id} did not start: ${reason}`);
  if (!/^(?:exit \d+|SIG[A-Z\d]+)$/.test(reason))
    context.progress(`baton: ${id} ended: ${printable(reason)}`);
  if (discarded !== undefined) context.progress(printable(discarded));
  if (exitStatus !== 0) throw new ExitStatus(exitStatus);
}

async function stop(
  context: Context,
  id: string,
  { force = false }: { readonly force?: boolean },
): Promise<void> {
  const ended = await context.withClient(async (client) => {
    const stopping = await client.call('stopRun', { id: sandboxId(id, 'ID'), force });
    const attempt = async (): Promise<Run | undefined> => {
      const { rows } = await client.call('listRuns', { function: stopping.function });
      const row = rows.find((one) => one.id === id) ?? { ...stopping, state: 'ended', reason: 'stopped' };
      return row.state === 'ended' || row.state === 'unknown' ? row : undefined;
    };
    const polling = { everyMs: STOP_POLL_MS, timeoutMs: limits.runClientMs, what: `stopping ${id}` };
    return stopping.state === 'unknown' ? stopping : until(systemClock, attempt, polling);
  });
  if (ended.state === 'unknown' && !force)
    throw new BatonError('unavailable', `${id} may still be running: its worker was lost`, {
      hint: 'baton status shows the workers',
    });
  context.value(ended, () =>
    ended.state === 'unknown' ? `${id} counts as ended\n` : `${id} ended: ${printable(ended.reason)}\n`,
  );
}

async function restart(context: Context, given: string): Promise<void> {
  const name = functionName(given);
  const reply = await context.withClient((client) =>
    working(context.terminal, async () => {
      context.terminal.ticker?.show(`${name}: restarting`);
      const restarted = await client.call('restartFunction', { name });
      warnOfDiscardedRows(context, restarted);
      warnSilent(context, restarted.laggards, `use the previous sandboxes of ${name}`);
      for (const process of await demandRunningProcesses(context, client, name))
        if (process.count === 0 && process.reason !== '')
          context.progress(printable(`${name}: process ${process.name}: ${process.reason}`));
      // After a failed rollout, the restart has reached only the code that serves in place of the chosen one.
      const { ready, revision, scale } = await client.call('getFunction', { name });
      if (ready === 0 && scale !== undefined && scale.waitingFor.length > 0)
        context.progress(
          printable(
            `warning: revision ${revision} of ${name} has no sandbox: ${scale.waitingFor.join('; ')}`,
          ),
        );
      return restarted;
    }),
  );
  context.value(reply, () =>
    reply.sandboxes === 0
      ? `${name} has no sandboxes; the next request starts one\n`
      : `restarted ${name}: ${counted(reply.sandboxes, 'sandbox', 'sandboxes')} replaced\n`,
  );
}
