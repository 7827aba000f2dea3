/** Three hosts with the files of a deployment, and what somebody at the switch between them can read. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { controlPlaneOf } from '../unit/deploy/fixtures.ts';
import type { StatusView } from './harness.ts';
import { ADDRESSES, areHostsAllowed, Hosts } from './hosts.ts';

if (!areHostsAllowed)
  process.stderr.write('skipped: three hosts, which need network namespaces, ip and perl\n');

const NAME = 'confidential-payroll';
const VALUE = 'value-of-a-variable';
const ALL = [1, 2, 3];

/** @returns the leader */
async function untilWhole(hosts: Hosts, count: number): Promise<string> {
  let leader = '';
  const look = async () => {
    const status: StatusView = JSON.parse(await hosts.baton('status', '--json'));
    ({ leader } = status);
    return {
      leads: leader !== '',
      replicas: status.replicas.filter(({ role }) => role === 'leader' || role === 'follower').length,
      dataPlanes: status.dataPlanes.filter(({ live }) => live).length,
      workers: status.workers.filter(({ state }) => state === 'alive').length,
    };
  };
  await expect
    .poll(look, { timeout: 60_000, interval: 1_000 })
    .toEqual({ leads: true, replicas: count, dataPlanes: count, workers: count });
  return leader;
}

async function deploy(hosts: Hosts, name: string, ...flags: string[]) {
  const file = join(hosts.directory, `${name}.js`);
  writeFileSync(file, `export default () => '${name} ' + process.env.SECRET.length;`);
  await hosts.baton('deploy', file, '--env', `SECRET=${VALUE}`, ...flags);
}

async function expectServed(hosts: Hosts, name: string, through: number[]) {
  const answers = await Promise.all(
    through.map((n) => hosts.baton('invoke', name, '--data-plane', `dp${n}`)),
  );
  expect(answers).toEqual(through.map(() => `${name} ${VALUE.length}`));
}

/** The function has a limit, so data planes hand requests to its owner; and a sandbox on each host. */
async function serving(tls: boolean): Promise<Hosts> {
  const hosts = new Hosts(tls);
  onTestFinished(() => hosts.close());
  onTestFailed(() => void process.stderr.write(hosts.log.slice(-20_000)));
  await hosts.create();
  await untilWhole(hosts, 3);
  await deploy(hosts, NAME, '--concurrency', '1', '--min', '3');
  await expectServed(hosts, NAME, ALL);
  return hosts;
}

function readable(hosts: Hosts): string[] {
  const { tokens, nats } = controlPlaneOf(hosts.file(ADDRESSES[0] ?? '', 'control-plane.yaml'));
  const route = /user: "route", password: "(\w+)"/.exec(hosts.file(ADDRESSES[0] ?? '', 'nats.conf'))?.[1];
  const wanted = {
    name: [NAME],
    variable: [VALUE],
    token: Object.values(tokens),
    password: [route, nats.password],
    http: [' HTTP/1.1\r\n'],
    grpc: ['PRI * HTTP/2.0'],
  };
  const { captured } = hosts;
  return Object.entries(wanted).flatMap(([what, texts]) =>
    texts.some((text = '') => captured.includes(text)) ? [what] : [],
  );
}

describe.runIf(areHostsAllowed)('three hosts', { timeout: 180_000 }, () => {
  it('with TLS go on without the leader’s host, take it back, and show nothing to the network', async () => {
    const hosts = await serving(true);
    const lost = Number((await untilWhole(hosts, 3)).slice(1));
    const others = ALL.filter((n) => n !== lost);
    await hosts.takeAway(ADDRESSES[lost - 1] ?? '');
    await untilWhole(hosts, 2);
    await expectServed(hosts, NAME, others);
    await deploy(hosts, `${NAME}-later`);
    await expectServed(hosts, `${NAME}-later`, others);
    await hosts.bringUp(ADDRESSES[lost - 1] ?? '');
    await untilWhole(hosts, 3);
    await expectServed(hosts, `${NAME}-later`, ALL);
    expect(hosts.captured.length).toBeGreaterThan(100_000);
    expect(readable(hosts)).toEqual([]);
    expect(hosts.log).not.toContain('without TLS');
  });

  it('without TLS show everything, and each process warns of it', async () => {
    const hosts = await serving(false);
    await expect
      .poll(() => readable(hosts), { timeout: 10_000 })
      .toEqual(['name', 'variable', 'token', 'password', 'http', 'grpc']);
    for (const listener of ['grpc', 'peer', 'caller', 'sandboxes'])
      expect(hosts.log.match(new RegExp(`without TLS, .* of ${listener} \\(0.0.0.0\\)`, 'g'))).toHaveLength(
        3,
      );
  });
});
