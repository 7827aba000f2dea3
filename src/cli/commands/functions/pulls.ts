/** Prints a worker's progress with an image or a large artifact, while a deployment waits for it. */
import { systemClock } from '../../../os/clock.ts';
import type { ApiClient } from '../../../api/client/client.ts';
import { sleep } from '../../../lib/waiting.ts';
import type { Context } from '../../context.ts';

const EVERY_MS = 500;
/** A smaller artifact is unpacked before there is any progress to print. */
const QUICK_BYTES = 1_048_576;

/** @param document of the function that `deploy` deploys */
export async function withPulls<T>(
  context: Context,
  client: ApiClient,
  document: Readonly<Record<string, unknown>>,
  deploy: () => Promise<T>,
): Promise<T> {
  if (document['runtime'] !== 'image' && Number(document['artifactBytes'] ?? 0) < QUICK_BYTES)
    return deploy();
  const deployed = new AbortController();
  // The events are optional: the deployment itself reports a lost leader.
  const telling = tell(context, client, String(document['name']), deployed.signal).catch(() => undefined);
  try {
    return await deploy();
  } finally {
    deployed.abort();
    await telling;
  }
}

async function tell(context: Context, client: ApiClient, name: string, signal: AbortSignal): Promise<void> {
  const ask = { kinds: ['pulling'], function: name };
  let page = await client.call('listEvents', { ...ask, after: 0, afterTerm: 0, limit: 1 });
  let lastStep = '';
  for (;;) {
    await sleep(systemClock, EVERY_MS, signal);
    if (signal.aborted) return;
    page = await client.call('listEvents', { ...ask, after: page.seq, afterTerm: page.term, limit: 1 });
    for (const { message } of page.rows) {
      const step = message.replaceAll(/[\d.]+/g, '');
      // A log gets one line for each step, not for each new figure.
      if (step !== lastStep || context.terminal.ticker?.isTerminal === true)
        context.progress(`${name}: ${message}`);
      lastStep = step;
    }
  }
}
