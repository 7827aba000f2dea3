import { hash, timingSafeEqual } from 'node:crypto';
import express from 'express';
import { db } from './db.js';

const { ADMIN_TOKEN, BATON_URL, HOST, MAINTENANCE, PORT, STORE_NAME } = process.env;
const app = express();

// baton calls this path before a sandbox gets requests. It must succeed during maintenance too.
app.get('/healthz', (request, response) => response.send('ok\n'));

// `baton secret set store-web MAINTENANCE` closes the store.
if (MAINTENANCE)
  app.use((request, response) => response.status(503).set('Retry-After', '300').send('Back soon.\n'));

app.get('/', (request, response) => response.send(`Welcome to ${STORE_NAME}.\n`));

app.post('/orders', express.urlencoded(), async (request, response) => {
  const item = request.body?.item;
  if (!item) return response.status(400).send('The field item is missing.\n');
  const { rows } = await db.query('INSERT INTO orders (item) VALUES ($1) RETURNING id', [item]);
  const { id } = rows[0];
  // The order is stored in any case, and the nightly job writes the invoices that are missing.
  await queue('/invoice', { order: id }).catch((error) => console.error(`order ${id}:`, error));
  return response.status(201).send(`order ${id}\n`);
});

app.get('/invoices', async (request, response) => {
  if (!isAdmin(request)) return response.sendStatus(401);
  const { rows } = await db.query('SELECT text FROM invoices ORDER BY order_id');
  return response.type('text').send(rows.map(({ text }) => `${text}\n`).join(''));
});

/** baton stores the call, responds with 202, and then sends it to this path of jobs.js. */
async function queue(path, body) {
  const response = await fetch(`${BATON_URL}/async-function/store-jobs${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (response.status !== 202) throw new Error(`cannot queue ${path}: ${response.status} ${text}`);
}

function isAdmin(request) {
  const digest = (text) => hash('sha256', text, 'buffer');
  return timingSafeEqual(digest(request.get('Authorization') ?? ''), digest(`Bearer ${ADMIN_TOKEN}`));
}

const server = app.listen(PORT, HOST);
process.on('SIGTERM', () => server.close(() => db.end()));
