/** A jail shows the port that a program opens, and the files that a command writes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { Folder } from '../unit/cli/folder.ts';
import { baton, TestCluster } from './harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });

describe.runIf(canIsolate)('a program in a jail', () => {
  const cluster = new TestCluster();
  const folder = new Folder();
  const server = (port: string): string =>
    `const PORT = ${port}; require('http').createServer((_, out) => out.end()).listen(PORT);`;

  beforeAll(() =>
    cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1', '--isolation', 'jail'),
  );
  afterAll(async () => {
    await cluster.close();
    folder.remove();
  });

  it('gets the fixed port that its trial has opened', async () => {
    folder.write({ 'fixed/server.js': server('8123') });
    const { code, stderr } = await cluster.run('deploy', folder.at('fixed'));
    expect(code, stderr).toBe(0);
    expect(await cluster.json('describe', 'fixed')).toHaveProperty('spec.port', 8_123);
  });

  it('reports the discarded files of its release command and of a run', async () => {
    folder.write({ 'writer/server.js': server('process.env.PORT') });
    const deployed = await cluster.run('deploy', folder.at('writer'), '--release', 'echo a > shop.db');
    expect(deployed.stderr).toMatch(/\ndeployed in .*\n\S+: warning: .*are discarded: "shop.db".*\n$/);
    expect(deployed.stderr).not.toContain('stops when idle');
    const ran = await baton('--dir', cluster.dir, 'run', 'writer', '--', 'touch', 'dump', '/tmp/a');
    expect(ran.stderr).toContain('are discarded: "dump";');
  });
});
