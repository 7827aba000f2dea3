/**
 * deploy/monitoring under Prometheus' own tool. test/e2e/metrics.shared.test.ts compares its queries with a
 * real cluster's metrics.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { alertRules, dashboardQueries } from '../fixtures/monitoring.ts';
import { Folder } from '../unit/cli/folder.ts';
import { deployed } from '../unit/deploy/fixtures.ts';

const PROMTOOL = process.env['BATON_TEST_PROMTOOL'] ?? 'promtool';
const missing =
  spawnSync(PROMTOOL, ['--version']).status === 0
    ? ''
    : ': install promtool, or set BATON_TEST_PROMTOOL to its path';

/** @returns its output if it fails */
function failureOf(...args: string[]): string | undefined {
  const cwd = join(packageRoot(), 'deploy', 'monitoring');
  const { status, stdout, stderr } = spawnSync(PROMTOOL, args, { cwd, encoding: 'utf8' });
  return status === 0 ? undefined : stdout + stderr;
}

it('each alert has a test in which it fires, and one in which it does not', () => {
  const tests = deployed('monitoring/alerts.test.yaml');
  for (const { alert } of alertRules())
    for (const result of ['fires', 'stays quiet']) expect(tests).toContain(`name: ${alert} ${result}\n`);
});

describe.skipIf(missing !== '')(`promtool${missing}`, () => {
  it('passes the tests of the alert rules', () => {
    expect(failureOf('test', 'rules', 'alerts.test.yaml')).toBeUndefined();
  });

  it('parses the queries of the dashboard', ({ onTestFinished }) => {
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    const rules = dashboardQueries().map((expr, i) => ({ record: `panel:${i}`, expr }));
    folder.write({ 'rules.yaml': JSON.stringify({ groups: [{ name: 'dashboard', rules }] }) });
    expect(failureOf('check', 'rules', folder.at('rules.yaml'))).toBeUndefined();
  });
});
