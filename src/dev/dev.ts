/**
 * `baton dev` runs control plane, data plane and worker in one process with an in-memory bus, and deploys the
 * function after each change.
 */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { systemLogger } from '../adapters/system/logger.ts';
import type { BuildFlags } from '../cli/deploy/project/build-keys.ts';
import type { SettingFlags } from '../cli/deploy/project/setting-flags.ts';
import { renderError, type Terminal } from '../cli/terminal/terminal.ts';
import { announceDevSession } from '../config/dev-sessions.ts';
import type { Sources } from '../config/sources.ts';
import { BatonError } from '../lib/errors.ts';
import { largeTemporaryDirectory } from '../os/temporary.ts';
import type { DevCluster, StartDevCluster } from './cluster.ts';
import { INSIDE_DEV } from './dev-command.ts';
import { DevKeys } from './dev-keys.ts';
import { DevLoop, type FirstPlan } from './dev-loop.ts';
import { followEnds, Notes, withoutWorkCopy } from './dev-output.ts';
import { DevPlan } from './dev-plan.ts';
import { FolderWatch } from './folder-watch.ts';
import { Inspectors, PAUSED_REQUEST_MS } from './inspector.ts';
import { packageLocally, type LocalCode, type Packaging } from './local-code.ts';
import { OwnOutput } from './own-output.ts';

/** Longer than requests in flight may take to finish. */
const STOP_LIMIT_MS = 10_000;

export interface DevFlags extends SettingFlags, BuildFlags {
  readonly name?: string;
  /** Port of the data plane; 0: any free one. */
  readonly port?: number;
  /** Their word about the caller counts. */
  readonly trustedProxy?: readonly string[];
  readonly source?: Sources;
  readonly withRelease?: boolean;
  readonly inspect?: boolean;
  readonly inspectPort?: number;
}

export async function runDev(
  command: Command,
  flags: DevFlags,
  given: Terminal,
  startDevCluster: StartDevCluster,
): Promise<void> {
  if (process.env[INSIDE_DEV] !== undefined)
    throw new BatonError('invalid-argument', 'a function of baton dev starts baton dev again', {
      hint: 'name the server itself in baton.yaml, such as dev: next dev',
    });
  const output = new OwnOutput(given);
  const { terminal } = output;
  const plan = new DevPlan(command, flags);
  const notes = new Notes(terminal);
  let running: DevCluster | undefined;
  const findMissing = async (digests: readonly string[]): Promise<readonly string[]> =>
    (await running?.client.call('findMissingParts', { digests: [...digests] }))?.missing ?? digests;
  const destination = { batonVersion: command.parent?.version() ?? '', findMissing };
  const packaging = { terminal, destination, plan };
  const first = await firstPlan(plan, packaging, notes);
  const directory = mkdtempSync(join(largeTemporaryDirectory(), 'baton-dev-'));
  // Runs however the process ends, except after SIGKILL.
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  const isInspected = flags.inspect === true || flags.inspectPort !== undefined;
  const inspectors = isInspected
    ? await Inspectors.open(join(directory, 'inspect'), flags.inspectPort)
    : undefined;
  const signal = untilInterrupted();
  const cluster = (running = await startDevCluster(clusterOptions(flags, terminal, directory, isInspected)));
  const project = realpathSync(plan.directory);
  notes.print(first.notes);
  terminal.err(`dashboard: ${cluster.dashboardUrl}\n`);
  announce(cluster, project, terminal);
  const session = {
    ...packaging,
    cluster,
    signal,
    inspectors,
    project,
    keys: new DevKeys(cluster.client, terminal),
    watch: new FolderWatch(printOnce(terminal)),
    withRelease: flags.withRelease === true,
  };
  const loop = new DevLoop(plan, session, output, notes);
  followEnds(cluster.client, terminal, signal, (name) => loop.onFailedStart(name));
  await loop.run(first);
  cluster.client.close();
  await cluster.stop();
  process.exit(0);
}

/** Packages all functions, so that errors are reported before the cluster starts. */
async function firstPlan(plan: DevPlan, packaging: Packaging, notes: Notes): Promise<FirstPlan> {
  const readMs = Date.now();
  const planned = await plan.read();
  const code = new Map<string, LocalCode>();
  // A build gets the variables, so their notes come before its first line.
  const onLine = (): void => notes.print(planned.notes);
  for (const one of planned.functions)
    code.set(String(one.document.name), await packageLocally(one, packaging, 0, onLine));
  return { ...planned, readMs, code };
}

function clusterOptions(
  { port = 0, trustedProxy: trustedProxies = [], source: sources = {} }: DevFlags,
  terminal: Terminal,
  directory: string,
  isInspected: boolean,
): Parameters<StartDevCluster>[0] {
  return {
    directory,
    port,
    trustedProxies,
    sources,
    requestTimeoutMs: isInspected ? PAUSED_REQUEST_MS : undefined,
    logger: systemLogger(process.env['BATON_LOG'] === 'debug' ? 'debug' : 'silent'),
    onLine: (line) => terminal.err(`${withoutWorkCopy(line)}\n`),
    onFatal(error) {
      terminal.err(renderError(error));
      process.exit(1);
    },
  };
}

function announce({ server, token }: DevCluster, project: string, terminal: Terminal): void {
  try {
    const flag = announceDevSession({
      pid: process.pid,
      server,
      token,
      directories: [project, process.cwd()],
    });
    terminal.err(`invoke, trigger, logs, calls, requests and run reach it with ${flag}\n`);
  } catch (error) {
    terminal.err(renderError(error).replace(/^baton/, 'other commands cannot reach it'));
  }
}

/** Once the limit of watches is reached, each further folder fails. */
function printOnce(terminal: Terminal): (error: Error) => void {
  let isPrinted = false;
  return (error) => {
    if (!isPrinted) terminal.err(renderError(error));
    isPrinted = true;
  };
}

/** A second signal or the time limit ends the process at once. Its sandboxes end with it. */
function untilInterrupted(): AbortSignal {
  const stopping = new AbortController();
  const { signal } = stopping;
  const stop = (): void => {
    if (signal.aborted) process.exit(1);
    stopping.abort();
    setTimeout(() => process.exit(1), STOP_LIMIT_MS).unref();
  };
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, stop);
  return signal;
}
