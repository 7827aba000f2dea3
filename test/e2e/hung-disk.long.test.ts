/**
 * The scenario `host-disk` has calls all the time. Here the queue is idle when the disk of its leader hangs.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert, expect, it, onTestFinished } from 'vitest';
import { HostTestbed, obstacleToHosts } from '../../cluster/testbed/hosts/host-testbed.ts';

const PATIENCE = { timeout: 30_000, interval: 500 };

it.skipIf(obstacleToHosts() !== undefined)(
  'an idle queue leaves a host whose disk hangs, and status names the disk',
  { timeout: 300_000 },
  async () => {
    const bed = new HostTestbed(mkdtempSync(join(tmpdir(), 'baton-hung-disk-')));
    onTestFinished(async () => {
      await bed.close();
      rmSync(bed.directory, { recursive: true, force: true });
    }, 60_000);
    await bed.start({});
    // The first host leads the replicas and the queue.
    const [victim, other] = bed.hosts;
    assert(victim !== undefined && other !== undefined);
    const file = join(bed.directory, 'job.mjs');
    writeFileSync(file, "export default () => new Response('done');\n");
    await bed.baton(['deploy', file]);
    const status = async () => (await other.installation.baton('status', '--json')).stdout;
    const queue = async () => (JSON.parse(await status()) as { queue: object }).queue;
    await expect.poll(queue, PATIENCE).toMatchObject({ state: 'ok' });
    await Promise.all(bed.hosts.map((host) => host.sync()));

    await victim.stallDisk();
    const beganMs = performance.now();
    const url = `https://${other.address}:8080/async-function/job`;
    const curl = `curl --silent --noproxy '*' --max-time 2 --cacert ${bed.authorityFile} --output /dev/null --write-out '%{http_code}'`;
    await expect.poll(status, PATIENCE).toMatch(/disk of/);
    await expect.poll(() => bed.shell(`${curl} --data x ${url}`).catch(String), PATIENCE).toBe('202');
    console.log(`a call is accepted after ${Math.round(performance.now() - beganMs)} ms`);
    expect(await status()).toMatch(/disk of/);
    await victim.resumeDisk();
  },
);
