// Applies the new files of migrations/ in the order of their names, all in one transaction.
// So number them with leading zeros. PostgreSQL refuses CREATE INDEX CONCURRENTLY in a transaction.
import { readdirSync, readFileSync } from 'node:fs';
import { db } from './db.js';

const client = await db.connect();
await client.query('CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)');
await client.query('BEGIN; LOCK TABLE migrations');
const { rows } = await client.query('SELECT name FROM migrations');
const applied = new Set(rows.map(({ name }) => name));
const pending = readdirSync('migrations').filter((name) => name.endsWith('.sql') && !applied.has(name));

for (const name of pending.sort()) {
  await client.query(readFileSync(`migrations/${name}`, 'utf8'));
  await client.query('INSERT INTO migrations VALUES ($1)', [name]);
}
await client.query('COMMIT');
console.log(`applied ${pending.join(', ') || 'no migration'}`);

client.release();
await db.end();
