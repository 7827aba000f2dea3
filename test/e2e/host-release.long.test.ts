/** Hosts that release 0.3 has set up are upgraded to this one, by the `baton host upgrade` of 0.3. */
import { readFileSync, realpathSync } from 'node:fs';
import { afterAll, expect, it, onTestFailed } from 'vitest';
import { batonVersion } from '../../src/bin/version.ts';
import { TestHosts, type TestHost } from '../setup/hosts.ts';
import { until } from './harness.ts';
import { previousProgram } from '../../cluster/testbed/previous-release.ts';

const hosts = new TestHosts();
afterAll(() => hosts.close());

async function expectUpgraded(host: TestHost, tarball: string): Promise<void> {
  expect(await host.json('host', 'upgrade', tarball)).toMatchObject({
    from: expect.stringMatching(/^0\.3\.0/) as string,
    to: batonVersion(),
  });
  const { nats: _nats, ...restarted } = host.pids();
  for (const pid of Object.values(restarted))
    expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).toContain(realpathSync(host.paths.current));
}

it('keeps their functions and queued calls, and admits a new host', { timeout: 1_200_000 }, async () => {
  onTestFailed(() => console.log(hosts.logs()));
  const program = previousProgram('0.3');
  const [first, worker, added] = [hosts.add({ program }), hosts.add({ program }), hosts.add()];
  const { workerToken } = await first.init();
  await worker.join(first, workerToken);
  await first.json('deploy', 'examples/hello.ts');
  await first.json('calls', 'pause', 'hello');
  const id = (await first.baton('invoke', 'hello', '?name=queue', '--async')).stdout.trim();

  const tarball = await hosts.pack();
  for (const host of [first, worker]) {
    await expectUpgraded(host, tarball);
    expect((await first.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
  }

  await added.join(first, workerToken);
  const member = { state: 'active', live: true, version: batonVersion() };
  expect(await first.json('host', 'list')).toMatchObject({ rows: [member, member, member] });
  await first.json('calls', 'resume', 'hello');
  const hasSucceeded = async (): Promise<boolean> =>
    (await first.json<{ state: string }>('calls', 'show', id)).state === 'succeeded';
  await until('the result of the queued call', hasSucceeded, 60_000);
});
