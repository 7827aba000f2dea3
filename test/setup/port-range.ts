/** Files that run at the same time get separate ports: a port is free while its process is stopped, and another file could take it. */
const SIZE = 2_500;
const RANGES = 4;

const from = 10_000 + SIZE * (Number(process.env['VITEST_POOL_ID'] ?? 0) % RANGES);
process.env['BATON_PORT_RANGE'] = `${from}-${from + SIZE - 1}`;
