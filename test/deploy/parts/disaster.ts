/**
 * Follows docs/operate/backup.md on hosts with systemd: one of three replica hosts gets a new address, the
 * other two are lost, the survivor continues with its queue, and its backup is restored into a new cluster.
 */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host as HostRow } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { commandsOf, type Heading } from '../../setup/manual.ts';
import { Host, newServer, operatorsMachine } from '../hosts.ts';
import { untilWhole } from '../operator.ts';
import { PACKAGES, withPackage } from '../package.ts';
import { extended, rootOn } from '../roots.ts';
import { eventually, step } from '../steps.ts';

const server = await step('a Debian server with Node 26', newServer);
const installed = await step('"Install baton"', () => withPackage(server, commandsOf('Install baton')));
const prepared = [
  (await extended(server, `apt-get install -y --no-install-recommends ${PACKAGES}`))[0] ?? '',
  ...installed,
];
const hosts: Host[] = [];
const operator = await operatorsMachine(prepared, '192.0.2.100');
await operator(`printf '192.0.2.1 a.example\\n192.0.2.5 new.example\\n' >>/etc/hosts`);
/** The functions whose deployment was acknowledged. */
const names = ['hello'];

try {
  const { survivor, token } = await threeHosts();
  await lossOfTwo(survivor);
  await newCluster(survivor, token);
} catch (error) {
  for (const host of hosts)
    process.stderr.write(
      `\n--- ${host.address}\n${await host.sh("journalctl -u 'baton-*' -n 200 -o cat").catch(String)}\n`,
    );
  throw error;
}
// The machines end with this process.
process.exit(0);

async function newRoot(): Promise<string> {
  const { path } = await rootOn(prepared);
  appendFileSync(
    join(path, 'etc/hosts'),
    '127.0.0.1 localhost\n192.0.2.1 a.example\n192.0.2.5 new.example\n',
  );
  return path;
}

async function boot(number: number, root?: string): Promise<Host> {
  const host = new Host(`192.0.2.${number}`, root ?? (await newRoot()));
  hosts.push(host);
  await host.boot();
  return host;
}

function follow(host: Host, heading: Heading): Promise<string> {
  return step(`"${heading}" on ${host.address}`, () => host.sh(`cd\n${commandsOf(heading)}`));
}

function found(printed: string, pattern: RegExp): string {
  return pattern.exec(printed)?.[1] ?? assert.fail(printed);
}

/** @returns the host that has moved, and the operator's token */
async function threeHosts(): Promise<{ survivor: Host; token: string }> {
  const root = await newRoot();
  const [a, b, c] = [await boot(1), await boot(2), await boot(3, root)];
  const printed = await follow(a, 'Create the cluster');
  await step('two replica hosts join', () =>
    Promise.all([b, c].map((host) => host.sh(found(printed, /(baton host join \S+ --replica .*)/)))),
  );
  await operator(`${found(printed, /(baton login .*)/)}
    printf secret | baton secret set hello GREETING; baton deploy examples/hello.ts`);
  await c.cutPower();
  const moved = await boot(13, root);
  await step(`${c.address} boots as ${moved.address}, and tells the cluster`, async () => {
    await moved.sh(`baton host set-address ${moved.address}`);
    await untilWhole(operator, 3);
    await assertAllServe(moved);
  });
  return { survivor: moved, token: found(printed, /login \S+ --token (\S+)/) };
}

function curl({ address }: Host, path: string, flags = ''): Promise<string> {
  return operator(`curl -fsSk ${flags} 'https://${address}:8080${path}'`);
}

/** @returns the call's location */
async function submit(host: Host, delay: string): Promise<string> {
  return found(
    await curl(host, '/async-function/hello', `-i -d x -H 'X-Baton-Delay: ${delay}'`),
    /^location: (\S+)/im,
  );
}

async function stateOf(host: Host, location: string): Promise<string> {
  return (JSON.parse(await curl(host, location)) as { state: string }).state;
}

function untilSucceeded(host: Host, location: string): Promise<void> {
  return eventually(async () => assert.equal(await stateOf(host, location), 'succeeded'));
}

async function assertAllServe(host: Host): Promise<void> {
  for (const name of names) assert.match(await curl(host, `/function/${name}`), /, world/);
  assert.match(await curl(host, '/function/hello'), /secret, world/);
}

async function lossOfTwo(survivor: Host): Promise<void> {
  const [ended, waiting] = [await eventually(() => submit(survivor, '0')), await submit(survivor, '1d')];
  await step('more functions are deployed', async () => {
    for (const name of ['one', 'two', 'three']) {
      // Each has an artifact of its own.
      await operator(
        `{ cat examples/hello.ts; echo 'console.log("${name}")'; } >${name}.ts; baton deploy ${name}.ts`,
      );
      names.push(name);
    }
    await untilSucceeded(survivor, ended);
  });
  const due = await submit(survivor, '10s');
  await untilWhole(operator, 3);
  await step('two hosts lose their power', () =>
    Promise.all(hosts.slice(0, 2).map((host) => host.cutPower())),
  );
  await follow(survivor, 'Most replica hosts are lost');
  await step('it is a cluster of one host, with all functions and its queue', async () => {
    const { rows } = JSON.parse(await survivor.sh('baton host list --json')) as { rows: HostRow[] };
    assert.deepEqual(
      rows.map(({ address, state }) => `${address} ${state}`),
      [`${survivor.address} active`],
    );
    await assertAllServe(survivor);
    await untilSucceeded(survivor, due);
    assert.deepEqual(
      [await stateOf(survivor, ended), await stateOf(survivor, waiting)],
      ['succeeded', 'waiting'],
    );
    await untilSucceeded(survivor, await submit(survivor, '0'));
    await eventually(() => survivor.sh('baton status'));
  });
  await step('a new replica host joins, and gets the queue', async () => {
    const added = await boot(4);
    await added.sh(await survivor.sh(commandsOf('Replace a host')));
    assert.equal(await eventually(() => stateOf(added, waiting)), 'waiting');
  });
}

async function newCluster(old: Host, oldToken: string): Promise<void> {
  const host = await boot(5);
  await old.sh(
    `cd; baton backup baton.backup; scp -q baton.backup /etc/baton/keys/secrets.key ${host.address}:`,
  );
  await Promise.all(hosts.slice(3, 5).map((one) => one.cutPower()));
  const printed = await follow(host, 'All replica hosts are lost');
  await step('all functions serve with their secrets, and the old and the new login work', async () => {
    await assertAllServe(host);
    const login = found(printed, /(baton login .*)/);
    for (const command of [login, login.replace(/(?<=--token )\S+/, oldToken)])
      assert.match(
        await operator(`export XDG_CONFIG_HOME=$(mktemp -d); ${command}; baton token list`),
        /operator-restored/,
      );
  });
}
