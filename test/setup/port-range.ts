/**
 * Files that run at the same time get separate ports: a port is free while its process is stopped, and
 * another file could take it. Two checkouts can run their tests at once if each has its own
 * `BATON_TEST_PORTS`.
 *
 * The default is 10000-19999.
 */
const RANGES = 4;

export function portRange(): string {
  const [first, last] = (process.env['BATON_TEST_PORTS'] || '10000-19999').split('-').map(Number);
  const size = Math.floor((last! - first! + 1) / RANGES);
  const from = first! + size * (Number(process.env['VITEST_POOL_ID'] ?? 0) % RANGES);
  return `${from}-${from + size - 1}`;
}
