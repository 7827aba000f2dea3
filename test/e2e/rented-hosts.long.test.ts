/**
 * Three rented servers with a private network, set up and used with the commands of docs/operate/hosts.md and
 * docs/functions/domains.md#https.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, assert, beforeAll, describe, expect, it } from 'vitest';
import { HostTestbed, obstacleToHosts, SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { hasPebble, Pebble } from '../https/pebble.ts';

const DOMAIN = 'api.example.com';
const INTERNAL_PORTS = [4222, 6222, 7300, 7400, 7401, 8081];
const PATIENCE = { timeout: 90_000, interval: 500 };
const LONG_MS = 600_000;
const POSED_ADDRESS = '203.0.113.9';

/** Responds with its caller's address. */
const API = `export default (request) => new Response(request.headers.get('x-forwarded-for'));`;
/**
 * Calls the domain, at `?host=` if that is given, or only connects to `?port=`. Responds with the outcome.
 */
const WEB = `import { once } from 'node:events';
import { get } from 'node:https';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
async function call({ host = '${DOMAIN}', port, path = '/', name = '${DOMAIN}' }) {
  if (port) return once(connect(port, host).unref(), 'connect').then(() => 'open');
  const ca = Buffer.from(process.env.ROOT, 'hex');
  const headers = { host: name, 'x-forwarded-for': '${POSED_ADDRESS}' };
  const [response] = await once(get({ host, path, ca, headers, servername: '${DOMAIN}' }), 'response');
  return response.statusCode + ' ' + (await text(response));
}
export default async (request) =>
  new Response(await call(Object.fromEntries(new URL(request.url).searchParams)).catch((error) => error.code));`;

const obstacle = hasPebble ? obstacleToHosts() : 'pebble is not installed';
let bed: HostTestbed;
let pebble: Pebble | undefined;
let root = '';

const inBed = (name: string): string => join(bed.directory, name);

const curl = (words: string): Promise<string> =>
  bed.shell(
    `curl --silent --show-error --fail --noproxy '*' --max-time 20 --cacert ${inBed('root.crt')} ${words}`,
  );

async function deploy(name: string, code: string, ...flags: readonly string[]): Promise<string> {
  writeFileSync(inBed(`${name}.mjs`), code);
  return bed.baton(['deploy', inBed(`${name}.mjs`), ...flags]);
}

const deployWeb = (name: string, ...flags: readonly string[]): Promise<string> =>
  deploy(
    name,
    WEB,
    '--env',
    `ROOT=${Buffer.from(root).toString('hex')}`,
    '--min',
    '1',
    '--max',
    '1',
    ...flags,
  );

/** @returns the outcome of the function's own call */
function fromJail(query: Record<string, string>, name = 'web'): Promise<string> {
  const url = `https://${bed.hosts[0].address}:8080/function/${name}?${new URLSearchParams(query).toString()}`;
  return bed.shell(`curl --silent --noproxy '*' --insecure --max-time 20 '${url}'`);
}

async function hostOf(name: string): Promise<HostMachine> {
  const rows = JSON.parse(await bed.baton(['get', 'sandboxes', '--json'])) as {
    function: string;
    worker: string;
  }[];
  const sandbox = rows.find((row) => row.function === name);
  return bed.hosts.find(({ worker }) => worker === sandbox?.worker) ?? assert.fail(`${name} has no sandbox`);
}

async function openPortsOf({ address }: HostMachine): Promise<number[]> {
  const tries = INTERNAL_PORTS.map((port) =>
    bed.shell(`timeout 2 bash -c ': </dev/tcp/${address}/${port}'`).then(
      () => [port],
      () => [],
    ),
  );
  return (await Promise.all(tries)).flat();
}

describe.skipIf(obstacle !== undefined)(
  `rented servers${obstacle ? `: ${obstacle}` : ''}`,
  { timeout: LONG_MS },
  () => {
    beforeAll(async () => {
      bed = new HostTestbed(mkdtempSync(join(tmpdir(), 'baton-rented-')), 'rented');
      // A careless range, which has the addresses of jails.
      await bed.start({ settings: { 'data-plane': { trustedProxies: ['198.0.0.0/8'] } } });
      const ports = [14_000, 14_001, 53, 14_003];
      pebble = await Pebble.open({ host: SWITCH_ADDRESS, ports, httpPort: 80, prefix: bed.prefix });
      await pebble.point(DOMAIN, ...bed.hosts.map(({ address }) => address));
      root = await pebble.root();
      writeFileSync(inBed('root.crt'), root);
    }, LONG_MS);

    afterAll(async () => {
      await pebble?.close();
      await bed.close();
      rmSync(bed.directory, { recursive: true, force: true });
    });

    it('name their internal ports, and the printed commands close them', async () => {
      const doctor = async (): Promise<string> => (await bed.hosts[0].installation.baton('doctor')).stderr;
      expect(await doctor()).toContain('internal ports');
      for (const host of bed.hosts) {
        const { installation } = host;
        expect(installation.output).toMatch(/warning: .* 4222, 6222, 7300-7316, 7400, 7401, 8081 .* eth0/);
        expect(await openPortsOf(host)).toEqual(INTERNAL_PORTS);
        await host.shell(installation.output.match(/^ {2}nft .*/gm)?.join('\n') ?? 'false');
        expect(await openPortsOf(host)).toEqual([]);
      }
      expect(await doctor()).toBe('');
    });

    it('serve a domain with HTTPS, over IPv4 and IPv6', async () => {
      await bed.baton([
        'https',
        'enable',
        '--directory',
        pebble?.directory ?? '',
        '--ca',
        pebble?.caFile ?? '',
      ]);
      expect(await deploy('api', API, '--set', `routes=${DOMAIN}`)).not.toContain('internal.example.com');
      await expect.poll(() => curl(`https://${DOMAIN}/`), PATIENCE).toBe(SWITCH_ADDRESS);
      for (const { rented } of bed.hosts) {
        const overIpv6 = `--resolve '${DOMAIN}:443:[${rented?.ipv6Address}]' https://${DOMAIN}/`;
        await expect.poll(() => curl(overIpv6), PATIENCE).toBe('2001:db8::100');
      }
    });

    it('have their public names in their certificates', async () => {
      for (const { rented } of bed.hosts)
        expect(
          await curl(`--cacert ${bed.authorityFile} https://${rented?.publicName}:8080/function/api`),
        ).toBe(SWITCH_ADDRESS);
    });

    it('let a function call that domain, at its own host too, where it is no trusted proxy', async () => {
      await deployWeb('web');
      expect(await fromJail({})).toMatch(/^200 /);
      const { address } = await hostOf('web');
      expect(await fromJail({ host: address })).toMatch(/^200 198\.18\.\d+\.\d+$/);
      expect(await fromJail({ host: address, port: '80' })).toBe('open');
    });

    it('give it nothing else at its host: no internal function, metrics, API or NATS', async () => {
      await deploy('payroll', API, '--set', 'access=internal');
      const { address, rented } = await hostOf('web');
      const at = (path: string): Promise<string> => fromJail({ host: address, name: address, path });
      expect(await at('/function/api')).toMatch(/^200 /);
      for (const path of ['/function/payroll', '/async-function/payroll', '/metrics', '/v1/functions'])
        expect([path, await at(path)]).toEqual([path, expect.stringMatching(/^40\d /)]);
      for (const host of [address, rented?.privateAddress ?? ''])
        for (const port of [...INTERNAL_PORTS, 7100, 7200, 7410, 8080])
          expect([host, port, await fromJail({ host, port: `${port}` })]).toEqual([
            host,
            port,
            'ECONNREFUSED',
          ]);
    });

    it('keep the domain from a function without egress', async () => {
      await deployWeb('shut', '--set', 'egress=none');
      const { address } = await hostOf('shut');
      expect(await fromJail({ host: address, port: '443' }, 'shut')).toBe('ECONNREFUSED');
    });

    it('change a public address, which goes into URLs and contexts', async () => {
      const [, , { installation, address }] = bed.hosts;
      const changed = await installation.json('host', 'set-address', '--public-address', address);
      expect(changed).toMatchObject({ publicAddress: address, url: `https://${address}:8080` });
      expect(await curl(`--cacert ${bed.authorityFile} https://${address}:8080/function/api`)).toBe(
        SWITCH_ADDRESS,
      );
      await bed.baton(['status']);
      expect(await bed.baton(['context', 'list', '--json'])).toContain(`${address}:7100`);
    });

    it('still deploy and invoke from the laptop after the first host is lost', async () => {
      await bed.hosts[0].powerOff();
      const deployed = (): Promise<string> =>
        deploy('later', `export default () => new Response('still here');`);
      await expect.poll(deployed, PATIENCE).toContain('later');
      expect(await bed.baton(['invoke', 'later'])).toContain('still here');
    });
  },
);
