import { db } from './db.js';

/** A call can run twice, so a second run must change nothing. */
async function invoice(order) {
  const { rows } = await db.query('SELECT item FROM orders WHERE id = $1', [order]);
  const text = `${process.env.STORE_NAME}, order ${order}: ${rows[0].item}`;
  await db.query('INSERT INTO invoices (order_id, text) VALUES ($1, $2) ON CONFLICT DO NOTHING', [
    order,
    text,
  ]);
  console.log(`invoiced order ${order}`);
}

async function nightly() {
  const { rows } = await db.query('SELECT id FROM orders EXCEPT SELECT order_id FROM invoices');
  for (const { id } of rows) await invoice(id);
  console.log(`nightly: ${rows.length} invoices were missing`);
}

// If this throws, baton retries the call. After five attempts, it keeps the call as a dead letter.
export default async function (request) {
  const { pathname } = new URL(request.url);
  if (pathname === '/invoice') await invoice((await request.json()).order);
  else if (pathname === '/nightly') await nightly();
  else return new Response('no such job\n', { status: 404 });
  return new Response('done\n');
}
