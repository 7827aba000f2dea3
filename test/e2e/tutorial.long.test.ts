/**
 * Runs docs/start/tutorial.md after its installation, in an empty directory. A `ts` block whose first line is
 * `// NAME` is saved as that file. In a `console` block, a line that starts with `$ ` is run by a shell, and
 * the lines below it are its expected standard output.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it, vi } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { baton } from './harness.ts';
import { tutorialSteps } from './tutorial-steps.ts';

/**
 * These only read state that settles shortly after the previous command, so they are repeated until they
 * match.
 */
const OBSERVATION = /^baton (?:logs|revisions|get) /;
const PORT = /(?<=(?:127\.0\.0\.1|localhost):)\d+/g;
const REPLICA_ROW = /^r\d (leader|follower) \d+ \d+ [0-9a-f]{12} /;

/**
 * Masks ports, pids, times, sandbox ids, and the outcome of elections: each replica's role, term
 * and log position.
 */
function masked(output: string): readonly string[] {
  const lines = output.split('\n').map((line) =>
    line
      .replaceAll(/(?<=\S) +/g, ' ')
      .trimEnd()
      .replaceAll(PORT, 'PORT')
      .replace(/^(\w+ (?:nats-server|control plane|data plane|worker)) \d+/, '$1 PID')
      .replace(/^\d{4}-[\d-]+T[\d:.]+Z hello-[\d-]+ /, 'TIME SANDBOX ')
      .replace(/^(\d+) (?:\d+[smh])+ /, '$1 AGE ')
      .replace(/^(\d+ AGE .* \d+\/\d+) \d+ (?:0% [\d.]+ m?s|- -) /, '$1 FIGURES ')
      .replace(REPLICA_ROW, 'REPLICA $1 TERM INDEX HASH ')
      .replace(/^r\d (?=unreachable)/, 'REPLICA '),
  );
  const replicas = lines.filter((line) => line.startsWith('REPLICA ')).toSorted();
  return lines.map((line) => (line.startsWith('REPLICA ') ? (replicas.shift() ?? '') : line));
}

const root = mkdtempSync(join(tmpdir(), 'baton-tutorial-'));
const [bin, project] = [join(root, 'bin'), join(root, 'project')];
/** The actual port for each port on the page, from the first output that shows it. */
const ports = new Map<string, string>();

/** @returns the standard output; rejects if the command fails */
async function run(line: string): Promise<string> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:BATON_(?:DIR|TOKEN|CERTS)|http_proxy|all_proxy)$/i.test(name),
  );
  const PATH = [bin, dirname(process.execPath), process.env['PATH']].join(delimiter);
  const command = line.replaceAll(PORT, (shown) => {
    const actual = ports.get(shown);
    if (actual === undefined) throw new Error(`no earlier output shows port ${shown}`);
    return actual;
  });
  const options = { cwd: project, env: { ...Object.fromEntries(inherited), PATH } };
  return (await promisify(execFile)('bash', ['-o', 'pipefail', '-c', command], options)).stdout;
}

async function check(line: string, shown: string): Promise<void> {
  const output = await run(line);
  // The page shows a terminal, and a pipe does not get the token.
  const piped = shown.replace(/#token=\S+/, '');
  expect(masked(output), `$ ${line}\n${output}`).toEqual(masked(piped));
  const actual = output.match(PORT) ?? [];
  for (const [i, port] of (shown.match(PORT) ?? []).entries())
    if (!ports.has(port)) ports.set(port, actual[i] ?? '');
}

afterAll(async () => {
  await baton('down', '--dir', join(project, '.baton'));
  rmSync(root, { recursive: true, force: true });
});

it('every command of the tutorial prints the output on the page', { timeout: 180_000 }, async () => {
  for (const directory of [bin, project]) mkdirSync(directory);
  symlinkSync(batonProgram(), join(bin, 'baton'));
  const steps = tutorialSteps();
  expect(steps.some((step) => step.kind === 'command' && step.line.startsWith('kill -9 '))).toBe(true);

  for (const step of steps) {
    if (step.kind === 'file') writeFileSync(join(project, step.name), step.content);
    else if (!OBSERVATION.test(step.line)) await check(step.line, step.output);
    else await vi.waitFor(() => check(step.line, step.output), { timeout: 20_000, interval: 100 });
  }
});
