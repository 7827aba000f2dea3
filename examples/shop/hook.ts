/** The payment provider's webhook. baton checks the key and, for an asynchronous call, retries after a 5xx. */
import type { Handler } from 'baton';

interface Payment {
  readonly order?: unknown;
  /** Simulates an outage during the first attempts. */
  readonly failAttempts?: number;
}

const hook: Handler = async (request, env, ctx) => {
  const payment = (await request.json().catch(() => null)) as Payment | null;
  // A 400 is not retried.
  if (payment?.order === undefined) return new Response('send {"order": ID}\n', { status: 400 });
  if ((ctx.attempt ?? 1) <= (payment.failAttempts ?? 0))
    return new Response('the warehouse is down\n', { status: 503 });

  const shipment = await fetch(`${env['BATON_URL']}/function/shop-worker/ship`, {
    method: 'POST',
    body: JSON.stringify({ order: payment.order }),
  });
  if (!shipment.ok) return new Response(await shipment.text(), { status: 502 });
  return Response.json({ ...((await shipment.json()) as object), provider: ctx.caller?.name });
};

export default hook;
