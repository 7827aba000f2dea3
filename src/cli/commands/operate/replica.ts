/**
 * `baton replica add` and `baton replica remove` repeat their call until the change is complete, also across
 * failovers.
 */
import { Option } from 'commander';
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient, ReplicaChange } from '../../../api/client/client.ts';
import { BatonError, isBatonError } from '../../../lib/errors.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';
import { duration } from '../../arguments/flags.ts';
import type { UserCommand } from '../../user-command.ts';

const POLL_MS = 250;
const DEFAULT_TIMEOUT_MS = 600_000;

interface AddFlags {
  readonly grpc: string;
  readonly http: string;
  readonly timeout: number;
}

const timeoutOption = (): Option =>
  new Option('--timeout <time>', 'how long to wait for the change')
    .argParser(duration('--timeout'))
    .default(DEFAULT_TIMEOUT_MS, '10m');

export function addReplicaCommands(program: UserCommand): void {
  const replica = program
    .command('replica')
    .description('add and remove replicas of a cluster with static files');
  replica
    .command('add')
    .description('add a replica that runs with an empty data directory, and wait until it votes')
    .argument('<id>', 'an ID that the cluster has never used')
    .requiredOption('--grpc <host:port>', 'the address of its gRPC API')
    .requiredOption('--http <host:port>', 'the address of its HTTP API')
    .addOption(timeoutOption())
    .runs(async (context, id: string, { grpc, http, timeout }: AddFlags) => {
      const hint = `it gets its vote once it has caught up; baton replica remove ${id} cancels that`;
      await untilDone(context, timeout, hint, (client) => client.call('addReplica', { id, grpc, http }));
      context.value({ id, voter: true }, () => `replica ${id} added\n`);
    });
  replica
    .command('remove')
    .description('remove a replica, running or dead; its ID cannot be used again')
    .argument('<id>', 'replica ID')
    .addOption(timeoutOption())
    .runs(async (context, id: string, { timeout }: { readonly timeout: number }) => {
      const hint = 'the removal may still complete; run the command again';
      await untilDone(context, timeout, hint, (client) => client.call('removeReplica', { id }));
      context.value({ id, removed: true }, () => `replica ${id} removed\n`);
    });
}

async function untilDone(
  context: Context,
  timeoutMs: number,
  hint: string,
  ask: (client: ApiClient) => Promise<ReplicaChange>,
): Promise<void> {
  let id: string | undefined;
  const attempt = async (client: ApiClient): Promise<Attempt<true>> => {
    const change = await ask(client).catch((error: unknown) => {
      // `unavailable` is a refusal here, so not every transient error is repeated.
      if (id === undefined || !isBatonError(error, 'no-leader')) throw error;
      return { id, done: false, waitsFor: error.message };
    });
    id = change.id;
    const message = `replica ${id}: not done after ${timeoutMs / 1_000} s: ${change.waitsFor}`;
    return change.done || new Obstacle(change.waitsFor, () => new BatonError('timeout', message, { hint }));
  };
  const polling = { everyMs: POLL_MS, timeoutMs, progress: context.progress };
  await context.withClient((client) => until(systemClock, () => attempt(client), polling));
}
