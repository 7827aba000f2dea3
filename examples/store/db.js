import pg from 'pg';

export const db = new pg.Pool({
  connectionString: process.env.DATABASE_URL,
  max: 5,
  connectionTimeoutMillis: 5000,
});

// Without a listener, a restart of PostgreSQL would end the process.
db.on('error', (error) => console.error(`lost an idle database connection: ${error.message}`));
