/** `baton dev` runs control plane, data plane and worker in one process with an in-memory bus, and deploys the function after each change. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { systemLogger } from '../adapters/system/logger.ts';
import type { BuildFlags } from '../cli/deploy/project/build-keys.ts';
import type { SettingFlags } from '../cli/deploy/project/setting-flags.ts';
import { renderError, type Terminal } from '../cli/terminal/terminal.ts';
import type { Sources } from '../config/sources.ts';
import type { StartDevCluster } from './cluster.ts';
import { DevLoop, prepareInPlace } from './dev-loop.ts';
import { followEnds } from './dev-output.ts';
import { DevPlan } from './dev-plan.ts';
import { largeTemporaryDirectory } from '../os/temporary.ts';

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
}

export async function runDev(
  command: Command,
  flags: DevFlags,
  terminal: Terminal,
  startDevCluster: StartDevCluster,
): Promise<void> {
  const plan = new DevPlan(command, flags);
  // Package first, so that errors are reported before the cluster starts.
  for (const described of await plan.read()) await prepareInPlace(described, terminal);
  const directory = mkdtempSync(join(largeTemporaryDirectory(), 'baton-dev-'));
  // Runs however the process ends, except after SIGKILL.
  process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
  const signal = untilInterrupted();
  const logger = systemLogger(process.env['BATON_LOG'] === 'debug' ? 'debug' : 'silent');
  const onFatal = (error: Error): void => {
    terminal.err(renderError(error));
    process.exit(1);
  };
  const { port = 0, trustedProxy: trustedProxies = [], source: sources = {} } = flags;
  const cluster = await startDevCluster({ directory, port, trustedProxies, sources, logger, onFatal });
  terminal.err(`dashboard: ${cluster.dashboardUrl}\n`);
  followEnds(cluster.client, terminal, signal);
  await new DevLoop(plan, cluster, terminal, signal, flags.withRelease === true).run();
  cluster.client.close();
  await cluster.stop();
  process.exit(0);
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
