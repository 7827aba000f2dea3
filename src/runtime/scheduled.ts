/**
 * The `scheduled` method of a Cloudflare Worker:
 * https://developers.cloudflare.com/workers/runtime-apis/handlers/scheduled/
 */
import type { Context, Env, ScheduledController } from '../../function.d.ts';
import { SCHEDULED_PATH } from '../lib/formats.ts';
import { logError } from './log-error.ts';
import { URL } from './node-globals.ts';
import { webClasses } from './web-classes.ts';

type Fetch = (request: Request, env: Env, context: Context) => unknown;
type Scheduled = (controller: ScheduledController, env: Env, context: Context) => unknown;

/** Fails an asynchronous call without another attempt. */
const NO_RETRY = 422;

/**
 * Ticks go to the module's `scheduled` method, unless their trigger has a path, which is meant for `fetch`.
 * @param main the module's default export
 */
export function withScheduled(main: object, fetch: Fetch | undefined): Fetch | undefined {
  const { scheduled } = main as { readonly scheduled?: unknown };
  if (typeof scheduled !== 'function') return fetch;
  return (request, env, context) => {
    const controller = controllerOf(request);
    if (controller !== undefined) return run(scheduled.bind(main) as Scheduled, controller, env, context);
    if (fetch !== undefined) return fetch(request, env, context);
    return new (webClasses().Response)('This function has only a scheduled handler\n', { status: 404 });
  };
}

/** Callers cannot set headers that start with `x-baton-`. */
function controllerOf({ headers, url }: Request): Omit<ScheduledController, 'noRetry'> | undefined {
  const tick = headers.get('x-baton-tick');
  if (tick === null) return undefined;
  const { pathname, searchParams } = new URL(url);
  if (pathname !== '/' && pathname !== SCHEDULED_PATH) return undefined;
  const cron = searchParams.get('cron') ?? headers.get('x-baton-cron') ?? '';
  return { type: 'scheduled', cron, scheduledTime: Date.parse(tick) };
}

/** The work of `waitUntil` is part of the job, so it decides the call's result too. */
async function run(
  scheduled: Scheduled,
  tick: Omit<ScheduledController, 'noRetry'>,
  env: Env,
  context: Context,
): Promise<Response> {
  const work: Promise<unknown>[] = [];
  let mayRetry = true;
  const waitUntil = (promise: Promise<unknown>): void => {
    work.push(promise);
    context.waitUntil(Promise.allSettled([promise]));
  };
  try {
    await scheduled({ ...tick, noRetry: () => void (mayRetry = false) }, env, { ...context, waitUntil });
    for (const promise of work) await promise;
    return new (webClasses().Response)(null, { status: 204 });
  } catch (error) {
    if (mayRetry) throw error;
    logError(error);
    return new (webClasses().Response)('The scheduled handler failed\n', { status: NO_RETRY });
  }
}
