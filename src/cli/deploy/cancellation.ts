/**
 * Handles Ctrl-C and SIGTERM during a deployment. A function's deployment is canceled unless the cluster has
 * already registered it, and the command reports which functions were registered.
 *
 * stages.ts runs the whole deployment in `cancelable`, and release.ts runs each request that changes the
 * cluster in `whileOpen`. Exiting is not enough while such a request is open, because it may still take
 * effect. So the cluster is asked to cancel it first.
 *
 * A function is registered once the cluster has stored its deployment. A release command, such as a
 * migration, runs in the cluster before that.
 */
import { constants } from 'node:os';
import type { ApiClient, CancelDeploymentRequest } from '../../api/client/client.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { Context } from '../context.ts';
import { onInterrupt } from '../terminal/interrupt.ts';
import { renderError } from '../terminal/terminal.ts';

/**
 * The time limit for each request that cancels. CI systems kill a job about ten seconds after they have
 * signaled it.
 */
const CANCEL_MS = 7_000;

/** An open request to the cluster. `request` is the message that would cancel it. */
interface Sent {
  readonly client: ApiClient;
  readonly request: Omit<CancelDeploymentRequest, 'requestId'>;
}

/** The state of one command's deployment, which the listener for signals reads. */
interface Progress {
  /** The names of the functions whose deployment the cluster has registered. */
  readonly registered: Set<string>;
  /**
   * The request that the cluster is working on. The value is `release` while the output of a release command
   * is printed: release.ts then has its own listener for signals.
   */
  open: Sent | 'release' | undefined;
  /**
   * A signal sets this promise. It never resolves, so every step that awaits it stops until the program
   * exits.
   */
  canceling?: Promise<void>;
}

const progresses = new WeakMap<Context, Progress>();

/** Runs the builds and the registrations of a command, and ends the program if a signal interrupts them. */
export async function cancelable<T>(context: Context, work: () => Promise<T>): Promise<T> {
  const progress: Progress = { registered: new Set(), open: undefined };
  progresses.set(context, progress);
  const removeListeners = onInterrupt((signal) => {
    const { open, registered } = progress;
    if (open === 'release') return;
    const exit = (error: BatonError): void => {
      context.terminal.ticker?.show(undefined);
      context.terminal.err(renderError(error));
      removeListeners();
      // The signal is raised again, so that the listeners of a build end its processes first. The explicit
      // exit is for the first process of a container, which ignores the signal.
      process.kill(process.pid, signal);
      setImmediate(() => process.exit(128 + constants.signals[signal]));
    };
    progress.canceling = new Promise(() => undefined);
    if (open === undefined) return exit(canceled(registered));
    context.progress(`${open.request.name}: canceling; after another Ctrl-C, it may still be deployed`);
    void cancel(open, registered).then(exit);
  });
  try {
    return await work();
  } finally {
    await progress.canceling;
    removeListeners();
  }
}

/** Runs one step of a deployment in the cluster. After a signal, no further step begins. */
export async function whileOpen<T>(
  context: Context,
  open: Progress['open'],
  step: () => Promise<T>,
): Promise<T> {
  const progress = progresses.get(context);
  if (progress === undefined) return step();
  await progress.canceling;
  progress.open = open;
  try {
    return await step();
  } finally {
    await progress.canceling;
    progress.open = undefined;
  }
}

/** Records that the cluster has registered a function, so that the error after a signal names it. */
export function noteRegistered(context: Context, name: string): void {
  progresses.get(context)?.registered.add(name);
}

/** Asks the cluster to cancel an open request, and returns the error that reports the outcome. */
async function cancel({ client, request }: Sent, registered: Set<string>): Promise<BatonError> {
  const { name } = request;
  try {
    const { isRegistered, run } = await client.mutate('cancelDeployment', request, CANCEL_MS);
    if (isRegistered) registered.add(name);
    if (run === undefined) return canceled(registered);
    await client.call('stopRun', { id: run, force: false }, CANCEL_MS).catch(() => undefined);
    return canceled(registered, `; the release command of ${name} had begun, and is being stopped`);
  } catch (error) {
    const before = registered.size === 0 ? '' : ` (applied before: ${[...registered].join(', ')})`;
    const message = `interrupted, but the deployment of ${name} may still take effect${before}: ${explain(error)}`;
    return new BatonError('outcome-unknown', message, {
      hint: `baton revisions ${name} shows whether it did`,
    });
  }
}

/**
 * Creates the error for an interrupted deployment. `release` is an optional clause about the release command.
 */
function canceled(registered: ReadonlySet<string>, release = ''): BatonError {
  const names = [...registered];
  if (names.length === 0) return new BatonError('canceled', `canceled: nothing was deployed${release}`);
  return new BatonError(
    'canceled',
    `interrupted: the deployment of ${names.join(', ')} was registered, and takes effect; nothing else was deployed${release}`,
    { hint: `baton revisions ${names[0]} shows which revision serves` },
  );
}
