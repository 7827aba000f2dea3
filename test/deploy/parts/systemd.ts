/**
 * Runs every command of docs/operate/hosts.md on hosts with systemd, under constant load: a cluster grows to
 * four hosts, loses its first one, replaces it, and is upgraded.
 */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host as HostRow, Sandbox } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { commandsOf, hostsHeadings, type Heading } from '../../setup/manual.ts';
import { Host, newServer, operatorsMachine } from '../hosts.ts';
import { RemoteLoad } from '../load.ts';
import { deployAndCall, deployImage, leave, list, untilWhole } from '../operator.ts';
import { NEXT_COMMIT, PACKAGES, withPackage } from '../package.ts';
import { extended, rootOn } from '../roots.ts';
import { eventually, step } from '../steps.ts';

const DEPLOY_PAUSE_MS = 8_000;
const unread = new Set(hostsHeadings());

/** @param values for the placeholders */
function manual(heading: Heading, values: Readonly<Record<string, string>> = {}): string {
  unread.delete(heading);
  const commands = commandsOf(heading);
  return Object.entries(values).reduce((text, [name, value]) => text.replace(name, value), commands);
}

const allCommands = hostsHeadings().map((heading) => commandsOf(heading as Heading));
assert.ok(allCommands.join('').trim().split('\n').length <= 10, 'the manual has over ten commands');
const server = await step('a Debian server with Node 26', newServer);
const installed = await step('"Install baton"', () => withPackage(server, manual('Install baton')));
// Only the first host installs the packages for jails itself, since that takes long.
const prepared = [
  (await extended(server, `apt-get install -y --no-install-recommends ${PACKAGES}`))[0] ?? '',
  ...installed,
];
const hosts: Host[] = [];
const [a, b, c, d, e] = [await newHost(), await newHost(), await newHost(), await newHost(), await newHost()];
const operator = await operatorsMachine(prepared, '192.0.2.100');
await operator(`echo '192.0.2.1 a.example' >>/etc/hosts; cp examples/hello.ts .`);

try {
  await scenario();
  assert.deepEqual([...unread], [], 'commands of the manual that were not run');
} catch (error) {
  for (const host of hosts)
    process.stderr.write(
      `\n--- ${host.address}\n${await host.sh("journalctl -u 'baton-*' -n 400 -o cat").catch(String)}\n`,
    );
  throw error;
}
// The machines end with this process.
process.exit(0);

async function newHost(): Promise<Host> {
  const { path } = await rootOn(hosts.length === 0 ? installed : prepared);
  appendFileSync(join(path, 'etc/hosts'), '127.0.0.1 localhost\n192.0.2.1 a.example\n');
  const host = new Host(`192.0.2.${hosts.length + 1}`, path);
  hosts.push(host);
  await host.boot();
  return host;
}

function follow(host: Host, heading: Heading, values?: Readonly<Record<string, string>>): Promise<string> {
  return step(`"${heading}" on ${host.address}`, () => host.sh(`cd\n${manual(heading, values)}`));
}

async function scenario(): Promise<void> {
  const printed = await follow(a, 'Create the cluster');
  const found = (pattern: RegExp): string => pattern.exec(printed)?.[1] ?? assert.fail(printed);
  const login = { TOKEN: found(/login \S+ --token (\S+)/), FINGERPRINT: found(/--fingerprint (\S+)/) };
  assert.match(
    await step('"Log in"', () => operator(manual('Log in', login))),
    /a\.example +replica +active/,
  );
  await operator('baton deploy hello.ts --min 2');
  const load = await RemoteLoad.onHosts('192.0.2.101', await operator('baton context authority'));
  const deployments = keepDeploying();
  await load.add(a.address, 'a.example');

  const before = await pidsOf(a);
  for (const host of [b, c]) {
    await follow(host, 'Add replica hosts', { TOKEN: found(/--replica --token (\S+)/) });
    await load.add(host.address);
  }
  await follow(d, 'Add worker hosts', { TOKEN: found(/a\.example --token (\S+)/) });
  await load.add(d.address);
  await step('no process of the first host has restarted', async () => assert.equal(await pidsOf(a), before));
  await step('the cluster is whole', () => untilWhole(operator, 4));
  await step('a function in a jail calls another', () => deployAndCall(operator, true));
  await step('an image runs', () => deployImage(operator));
  await step('a function writes to volumes, although the unit protects the system', async () => {
    await b.sh('baton volume add own --for notes; baton volume add named /srv/notes --for notes');
    await operator('baton deploy test/deploy/inside/notes.mjs --volume own:own --volume named:/data');
    assert.equal(await operator('baton invoke notes'), 'x,x');
  });
  await step('hello has sandboxes on the first host and on others', spread);

  await load.remove(a.address);
  await step('the first host loses its power', () => a.cutPower());
  await step('an upgrade is refused meanwhile', () =>
    assert.rejects(b.sh(`cd\n${manual('Upgrade hosts')}`), /baton: .*(r1|a\.example)/),
  );
  await step('"Remove a host"', () => operator(manual('Remove a host')));
  const command = await step('"Replace a host"', () => operator(manual('Replace a host')));
  await step(`${e.address} joins with the printed command`, () => e.sh(command));
  await load.add(e.address);
  await step('the cluster is whole', () => untilWhole(operator, 4));

  for (const host of [b, c, e, d]) {
    await load.remove(host.address);
    await follow(host, 'Upgrade hosts');
    await load.add(host.address);
  }
  await step('all processes run the new version', isUpgraded);
  await step('the volumes have their files', async () =>
    assert.equal(await operator('baton invoke notes'), 'xx,xx'),
  );

  const deployed = await deployments();
  const report = await step('all queued calls end', () => load.report());
  load.stop();
  // A submit may be refused while the queue elects its leader.
  const failedRequests = report.failures.filter(({ kind }) => kind === 'request');
  // The diff of thousands of failures can exhaust the machine's memory.
  assert.deepEqual([failedRequests.slice(0, 10), report.lost.slice(0, 10)], [[], []]);
  assert.ok(report.requests > 1_000 && report.submits - report.failures.length > 100 && deployed.length > 10);
  await step('every acknowledged deployment serves', async () => {
    for (const name of deployed) assert.match(await operator(`baton invoke ${name}`), /hello/);
  });

  await step(`${c.address} loses its power, boots, and serves again`, async () => {
    await c.cutPower();
    await c.boot();
    await untilWhole(operator, 4);
  });
  for (const unit of ['baton-data-plane', 'baton-host'])
    await step(`${unit} hangs, and is restarted`, async () => {
      const mainPid = `$(systemctl show --value -p MainPID ${unit})`;
      const hung = (await c.sh(`systemctl kill --signal STOP ${unit}; echo ${mainPid}`)).trim();
      await eventually(() => c.sh(`[ ${mainPid} != ${hung} ] && [ ${mainPid} != 0 ]`), 40_000);
      await untilWhole(operator, 4);
    });
  await step('the hang of the agent is an event, and a freeze has no timer to expire', async () => {
    await eventually(() => operator('baton events --kind process-hung | grep agent'));
    await c.sh('systemctl daemon-reload');
    await eventually(() => c.sh('systemctl show -p WatchdogUSec baton-host | grep -x WatchdogUSec=0'));
  });
  await step('the removed host boots, and stops its processes', async () => {
    await a.boot();
    await eventually(() => a.sh('[ -z "$(systemctl list-units --no-legend --state=active \'baton-*\')" ]'));
  });
  for (const host of [a, d]) await step(`${host.address} leaves, and nothing remains`, () => leave(host.sh));
  await step('the cluster is whole', () => untilWhole(operator, 3));
}

function pidsOf(host: Host): Promise<string> {
  return host.sh("systemctl show -p MainPID -p NRestarts 'baton-*' | sort");
}

/** @returns a function that ends it, with the names whose deployment was acknowledged */
function keepDeploying(): () => Promise<string[]> {
  const names: string[] = [];
  const over = new AbortController();
  const loop = async (): Promise<void> => {
    for (let count = 1; !over.signal.aborted; count++) {
      // Each has an artifact of its own.
      const command = `{ cat hello.ts; echo 'console.log(${count})'; } >made-${count}.ts; baton deploy made-${count}.ts`;
      await operator(command).then(
        () => names.push(`made-${count}`),
        () => undefined,
      );
      await delay(DEPLOY_PAUSE_MS);
    }
  };
  const ended = loop();
  return async () => {
    over.abort();
    await ended;
    return names;
  };
}

async function spread(): Promise<void> {
  await operator('baton deploy hello.ts --min 8');
  await eventually(async () => {
    const rows = JSON.parse(await operator('baton get sandboxes --json')) as Sandbox[];
    const workers = new Set(
      rows.filter((row) => row.function === 'hello' && row.state === 'ready').map(({ worker }) => worker),
    );
    assert.ok(workers.has('w1') && workers.size > 1, [...workers].join());
  });
}

async function isUpgraded(): Promise<void> {
  await untilWhole(operator, 4);
  await eventually(async () => {
    const { rows } = JSON.parse(await operator('baton host list --json')) as { rows: HostRow[] };
    const processes = await Promise.all([
      list(operator, 'replicas'),
      list(operator, 'data-planes'),
      list(operator, 'workers'),
    ]);
    const versions = [...rows, ...processes.flat()].map(({ version }) => version?.split('+g')[1]);
    assert.deepEqual(versions, Array(4 + 3 + 4 + 4).fill(NEXT_COMMIT));
  });
}
