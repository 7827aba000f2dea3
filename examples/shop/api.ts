/** The public API. Its route strips `/api`, and only this function gets the database password. */
import type { Handler } from 'baton';
import { connect } from './database.ts';

// Connects at the start, so that a password that the database refuses fails the trial and is never rolled out.
const database = connect(process.env['DB_PASSWORD']);

const api: Handler = async (request, env) => {
  const endpoint = `${request.method} ${new URL(request.url).pathname}`;
  if (endpoint === 'GET /products') return Response.json(database.products());
  if (endpoint !== 'POST /orders') return new Response('no such endpoint\n', { status: 404 });

  const order = (await request.json().catch(() => null)) as { product?: unknown } | null;
  const product = database.products().find(({ id }) => id === order?.product);
  if (product === undefined) return new Response('send {"product": ID}\n', { status: 400 });
  const invoice = await fetch(`${env['BATON_URL']}/function/shop-worker/invoice`, {
    method: 'POST',
    body: JSON.stringify(product),
  });
  return new Response(await invoice.text(), {
    status: invoice.ok ? 201 : 502,
    headers: { 'content-type': 'application/json' },
  });
};

export default api;
