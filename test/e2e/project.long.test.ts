/**
 * Runs docs/start/project.md in one shell, with PostgreSQL and a receiver of alerts. Each line that the page
 * shows must be in the command's output, where `…` stands for any text. Only the ports are replaced. The
 * tests run in order, and need the npm registry.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { delimiter, dirname } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { batonProgram, packageRoot } from '../../src/hosting/package-root.ts';
import { freePorts } from '../../src/hosting/ports.ts';
import { POSTGRES_BIN, startPostgres, type Postgres } from '../fixtures/postgres.ts';
import { readPage } from '../setup/manual.ts';
import { Folder } from '../unit/cli/folder.ts';
import { Debugger } from './debugger.ts';
import { DevProcess } from './dev-process.ts';
import { baton, until } from './harness.ts';
import { EXAMPLE, PROJECT_PAGE, stepsByHeading, type Step } from './project-steps.ts';
import { Shell } from './shell.ts';

const PORT = /(?<=127\.0\.0\.1:|localhost:|--port )\d+/g;
/** These only read state that settles after the previous command, so they are repeated until they match. */
const OBSERVATION = /^baton (?:logs|calls store-jobs) ?/;
const SETTLING = { timeout: 90_000, interval: 1_000 };
/** The test's own settings must not choose a cluster, and requests to localhost need no proxy. */
const NOT_INHERITED = /^(?:BATON_(?:DIR|SERVER|CONTEXT|TOKEN|CERTS)|http_proxy|all_proxy)$/i;

/** The actual port for each port on the page, from the last output that shows it. */
const ports = new Map<string, string>();

const withActualPorts = (text: string): string =>
  text.replaceAll(PORT, (shown) => ports.get(shown) ?? assert.fail(`no earlier output shows port ${shown}`));

function expectLines(output: string, shown: readonly string[]): void {
  for (const line of shown) {
    const pattern = line
      .replaceAll(PORT, 'PORT')
      .replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
      .replaceAll(/ +/g, ' +')
      .replaceAll('…', '.*')
      .replaceAll(':PORT', String.raw`:(\d+)`);
    const [, ...actual] =
      new RegExp(`^${pattern} *$`, 'm').exec(output) ?? assert.fail(`no line "${line}" in:\n${output}`);
    for (const [i, port] of (line.match(PORT) ?? []).entries()) ports.set(port, actual[i] ?? '');
  }
}

describe.runIf(POSTGRES_BIN !== undefined)('the life of the example project', { timeout: 300_000 }, () => {
  const page = stepsByHeading(PROJECT_PAGE);
  const alerts: string[] = [];
  const receiver = createServer((request, response) => {
    void json(request).then((body) => {
      alerts.push((body as { text: string }).text);
      return response.end('ok');
    });
  });
  let folder: Folder;
  let postgres: Postgres;
  let shell: Shell;
  let dev: DevProcess | undefined;

  async function take({ command, shown }: Step): Promise<void> {
    if (command === undefined) return vi.waitFor(() => expectLines(alerts.join('\n'), shown), SETTLING);
    const check = async (): Promise<void> => expectLines(await shell.run(withActualPorts(command)), shown);
    return OBSERVATION.test(command) ? vi.waitFor(check, SETTLING) : check();
  }

  async function assertSteps(steps: readonly Step[] | undefined): Promise<void> {
    assert.ok(steps, 'the page lacks this section');
    for (const step of steps) await take(step);
  }

  /** Runs a step of the workflow as GitHub does, with these variables in front. */
  function runInWorkflow(name: string, variables: string): Promise<string> {
    const { jobs } = parse(readPage(`${EXAMPLE}/.github/workflows/deploy.yml`)) as {
      jobs: { deploy: { steps: { name?: string; run?: string }[] } };
    };
    const { run } = jobs.deploy.steps.find((step) => step.name === name) ?? {};
    folder.write({ 'step.sh': run ?? assert.fail(`the workflow has no step "${name}"`) });
    return shell.run(`BATON_TOKEN=$token PREVIEW=pr-13 ${variables} bash -e ../step.sh`);
  }

  beforeAll(async () => {
    folder = new Folder();
    postgres = await startPostgres();
    await once(receiver.listen(0, '127.0.0.1'), 'listening');
    mkdirSync(folder.at('bin'));
    symlinkSync(batonProgram(), folder.at('bin/baton'));
    shell = new Shell(folder.path, {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !NOT_INHERITED.test(name))),
      PATH: [folder.at('bin'), dirname(process.execPath), POSTGRES_BIN, process.env['PATH']].join(delimiter),
      BATON_BUILD_CACHE: folder.at('cache'),
      BATON: packageRoot(),
      PG: postgres.url.replace(/\/postgres$/, ''),
      WEBHOOK: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    });
  });
  afterAll(async () => {
    shell.close();
    await dev?.stop();
    await baton('down', '--dir', folder.at('store/.baton'));
    receiver.close();
    await postgres.close();
    folder.remove();
  });

  it('begins under baton dev, where a request waits at a breakpoint', async () => {
    const [setup, start, order, ...others] = page.get('Develop') ?? [];
    assert.ok(setup && order && start?.command !== undefined);
    assert.ok(start.command.startsWith('baton dev --port 3000 '));
    await take(setup);

    ports.set('3000', String(await freePorts('127.0.0.1', 1)));
    const flags = withActualPorts(start.command).split(' ').slice(2);
    dev = new DevProcess(flags, { cwd: folder.at('store'), env: { BATON_BUILD_CACHE: folder.at('cache') } });
    await dev.urls(2);
    await vi.waitFor(() => expectLines(dev?.errors ?? '', start.shown), SETTLING);

    const source = folder.at('store/server.js');
    const lines = readFileSync(source, 'utf8').split('\n');
    const address = withActualPorts('127.0.0.1:9229');
    const client = await until('the inspector', () => Debugger.attach(address).catch(() => undefined));
    await client.breakAt(
      source,
      lines.findIndex((line) => line.includes('INSERT')),
    );
    const resume = async (): Promise<void> => {
      await until('the breakpoint', () => client.pauses === 1);
      await client.call('Debugger.resume');
    };
    await Promise.all([take(order), resume()]);

    await assertSteps(others);
    await dev.stop();
  });

  for (const heading of [...page.keys()].slice(1)) {
    it(`follows the section "${heading}"`, () => assertSteps(page.get(heading)));

    if (heading === 'Release with a canary')
      it('runs the steps of the workflow with the token of CI', async () => {
        await shell.run('token=$(baton token create ci --role deploy --prefix store-)');
        const preview = await runInWorkflow('Deploy the preview', 'PREVIEW_ENV=$(cat .env.preview)');
        expectLines(preview, ['store-web--pr-13, generation 1', 'store-jobs--pr-13, generation 1']);
        await runInWorkflow('Delete the preview', '');
        expect(await shell.run('baton preview list')).not.toContain('pr-13');
        // The page has just released this code, so no canary of several minutes begins.
        expect(await runInWorkflow('Deploy to production', '')).toContain('unchanged');
      });

    if (heading === 'Maintenance')
      it('follows the example’s section for a server without a switch', () =>
        assertSteps(stepsByHeading(`${EXAMPLE}/README.md`).get('Maintenance without a switch')));
  }
});
