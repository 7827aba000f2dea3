/**
 * Sends one function's document, the set of its keys, to the cluster, which is called registering it. `put`
 * in put-functions.ts calls this. If the function has a release command, such as a migration, the cluster
 * runs that first, and its output is printed here. After the registration, the command line waits until the
 * function's background processes run, unless `--no-wait` is given.
 */
import { systemClock } from '../../os/clock.ts';
import {
  DISCARDED,
  type ApiClient,
  type ProcessState,
  type PutFunctionReply,
  type PutOptions,
  type ReadRunReply,
  type Run,
} from '../../api/client/client.ts';
import { readToEnd } from '../../api/client/run-streams.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { Obstacle, until } from '../../lib/waiting.ts';
import type { Context } from '../context.ts';
import { onInterrupt } from '../terminal/interrupt.ts';
import { counted } from '../terminal/quantities.ts';
import { printable } from '../terminal/terminal.ts';
import { currentFunction } from '../commands/functions/current.ts';
import { demandRunningProcesses } from '../commands/functions/processes.ts';
import { withPulls } from '../commands/functions/pulls.ts';
import { noteRegistered, whileOpen } from './cancellation.ts';
import { withObservedPort } from './observed-port.ts';
import { tellCauses } from '../warnings/hints.ts';
import type { Packaged } from '../../packaging/packaged.ts';

const WAIT_EVERY_MS = 500;
const LOST_FILES =
  'the application will not see the files that the release command wrote, because they are discarded';

type Document = Readonly<Record<string, unknown>>;

/** The state that all attempts of a deployment share, so that its release command runs once. */
export interface Deployment {
  /** The id under which the cluster runs the release command. */
  releaseId?: string;
  /** The id of the run (one execution of the release command) whose output was printed. */
  shown?: string;
}

/**
 * Runs the release command, registers the document, and, if `waits` is true, waits for the background
 * processes.
 */
export async function putDocument(
  context: Context,
  client: ApiClient,
  document: Document,
  given: PutOptions & { readonly waits: boolean; readonly packaged: Packaged | undefined },
  deployment: Deployment = {},
): Promise<PutFunctionReply> {
  const { waits, packaged, ...rest } = given;
  const hasRelease = document['release'] !== undefined;
  if (hasRelease) deployment.releaseId ??= await client.newRequestId();
  const options = { ...rest, releaseId: deployment.releaseId, begunAt: context.begunAt };
  const hasProcesses = waits && document['processes'] !== undefined;
  // The state of the processes is read in parallel. If the deployment changes nothing, that state is still
  // current, which saves a round trip after it.
  const read = hasProcesses
    ? currentFunction(client, String(document['name'])).catch(() => undefined)
    : undefined;
  const reply = await withPulls(context, client, document, async () => {
    if (hasRelease) await release(context, client, document, options, deployment);
    const put = (sent: Document): Promise<PutFunctionReply> => register(context, client, sent, options);
    return withObservedPort(context, client, document, put, packaged?.imageCommand).catch(
      (error: unknown) => {
        tellCauses(context, String(document['name']), packaged?.hints, error);
        if (!isBatonError(error) || error.fields['release'] !== (deployment.shown ?? '')) throw error;
        // The error is that of the release command whose output was already printed, so its log is dropped.
        const { log: _printed, ...fields } = error.fields;
        throw new BatonError(error.code, error.message, {
          fields,
          ...(error.hint !== undefined && { hint: error.hint }),
        });
      },
    );
  });
  if (hasProcesses) {
    const isCurrent =
      reply.unchanged && reply.stagedSecrets.length === 0 && (await read)?.generation === reply.generation;
    const processes = await demandRunningProcesses(
      context,
      client,
      reply.name,
      reply.revision,
      isCurrent ? read : undefined,
    );
    for (const process of processes)
      context.progress(`${reply.name}: process ${process.name}: ${stateText(process)}`);
  }
  return reply;
}

/** Sends the document in a request that Ctrl-C can cancel (cancellation.ts). */
async function register(
  context: Context,
  client: ApiClient,
  document: Document,
  options: PutOptions,
): Promise<PutFunctionReply> {
  const request = { name: String(document['name']), deploymentId: await client.newRequestId() };
  return whileOpen(context, { client, request }, async () => {
    const reply = await client.putFunction(document, { ...options, requestId: request.deploymentId });
    noteRegistered(context, reply.name);
    return reply;
  });
}

function stateText({ function: owner, name, count, running, reason }: ProcessState): string {
  if (count > 0) return `${counted(running, 'instance')} running`;
  return reason || `0 instances running; baton run ${owner} ${name} runs it once`;
}

/**
 * Starts the release command, and prints its output until it ends. Its success is not checked here: the
 * registration that follows gets the outcome from the leader.
 */
async function release(
  context: Context,
  client: ApiClient,
  document: Document,
  options: PutOptions,
  deployment: Deployment,
): Promise<void> {
  const name = String(document['name']);
  const start = async (): Promise<Obstacle | { readonly run?: Run | undefined }> => {
    const reply = await client.startRelease(document, options);
    return reply.waitsFor === '' ? reply : new Obstacle(`${name}: waiting for ${reply.waitsFor}`);
  };
  const request = { name, deploymentId: await client.newRequestId(), releaseId: options.releaseId };
  const { run } = await whileOpen(context, { client, request }, () =>
    until(systemClock, start, { everyMs: WAIT_EVERY_MS, progress: context.progress }),
  );
  if (run === undefined || run.id === deployment.shown) return;
  deployment.shown = run.id;
  context.progress(`${name}: release: ${printable(String(document['release']))}`);
  context.terminal.ticker?.show(`${name}: release`);
  let stopped: Promise<unknown> | undefined;
  const removeListeners = onInterrupt(() => {
    context.progress(`${name}: stopping the release command; Ctrl-C again leaves it`);
    stopped = client.call('stopRun', { id: run.id, force: false }).catch(() => undefined);
  });
  // The request that started the release command is repeated while the command runs. No revision uses the
  // artifact yet, so replicas would otherwise delete it after an hour.
  const keeping = setInterval(() => void start().catch(() => undefined), limits.unusedArtifactMs / 6);
  try {
    await whileOpen(context, 'release', () => readToEnd(client, run, (reply) => show(context, run, reply)));
  } catch (error) {
    if (!isBatonError(error, 'not-found')) throw error;
  } finally {
    clearInterval(keeping);
    await stopped;
    removeListeners();
  }
  if (stopped !== undefined)
    throw new BatonError('canceled', `the release command of ${name} was interrupted`, {
      hint: 'the revision was not deployed',
    });
  context.terminal.ticker?.show(`${name}: starting`);
}

/** Prints a piece of the release command's output. A line that reports discarded files becomes a warning. */
function show(context: Context, { id, function: name }: Run, { output, skipped }: ReadRunReply): void {
  if (skipped > 0) context.progress(`  … ${counted(skipped, 'line')} more in baton logs --sandbox ${id}`);
  const lines = output.map(({ data }) =>
    printable(
      Buffer.from(data)
        .toString()
        .replace(/\r?\n$/, ''),
    ),
  );
  const discarded = lines.find((line) => line.startsWith(DISCARDED));
  const own = lines.filter((line) => line !== discarded);
  if (own.length > 0) context.progress(own.map((line) => `  ${line}`).join('\n'));
  if (discarded !== undefined)
    context.progress(`${name}: warning: ${discarded.replace(DISCARDED, LOST_FILES)}`);
}
