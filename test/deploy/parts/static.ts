/** Runs every command of docs/operate/hosts.md as it stands there, on three hosts with systemd, and breaks things in between. */
import assert from 'node:assert/strict';
import { PORTS } from '../../../cluster/deployment/site.ts';
import { Host, manualOf, newServer, operatorsMachine } from '../hosts.ts';
import { deployAndCall, deployImage, list, showsCertificate, untilWhole } from '../operator.ts';
import { extended, rootOn } from '../roots.ts';
import { eventually, sh, step, type Shell } from '../steps.ts';

const LISTENERS = [
  ['nats', PORTS.nats],
  ['nats', PORTS.route],
  ['control-plane', PORTS.grpc],
  ['data-plane', PORTS.caller],
  ['worker', PORTS.entry],
] as const;

const MANUAL = manualOf('hosts.md');
const unread = new Set(MANUAL.keys());
function manual(heading: string): string {
  unread.delete(heading);
  return MANUAL.get(heading) ?? assert.fail(`the manual has no commands under "${heading}"`);
}

const server = await step('a Debian server with Node 24', newServer);
// Before they boot: afterwards they reach no registry.
const prepared = await step('"Prepare the hosts"', () => extended(server, manual('Prepare the hosts')));
const terminal = await operatorsMachine(prepared, '192.0.2.100');
/** What the operator's shell remembers. */
let session = manual('Name the hosts');
const operator: Shell = (commands) => terminal(session + commands);
const follow = (heading: string): Promise<string> => step(`"${heading}"`, () => operator(manual(heading)));

const hosts: Host[] = [];
for (const address of (await sh(`${session}echo $HOSTS`)).split(' '))
  hosts.push(new Host(address, (await rootOn(prepared)).path));
const onAll = (commands: string): Promise<string[]> => Promise.all(hosts.map((host) => host.sh(commands)));

try {
  await fromNothing();
  await loseAHost();
  await renew();
  await restartNats();
  await failOften();
  await limitMemory();
  await leaveJails();
  assert.deepEqual([...unread], [], 'commands of the manual that were not run');
} catch (error) {
  for (const host of hosts)
    process.stderr.write(
      `\n--- ${host.address}\n${await host.sh('journalctl -n 15 -o cat').catch(String)}\n`,
    );
  throw error;
}
// The machines end with this process.
process.exit(0);

async function serves(isJailed = true): Promise<void> {
  await untilWhole(operator, hosts.length);
  await deployAndCall(operator, isJailed);
}

async function fromNothing(): Promise<void> {
  for (const host of hosts) await step(`${host.address} boots`, () => host.boot());
  for (const heading of ['Generate the configuration', 'Install', 'Copy the configuration', 'Start'])
    await follow(heading);
  session += manual('Connect');
  await step('the cluster is whole', () => untilWhole(operator, hosts.length));
  const answers = (await follow('Call a function')).match(/(?<=")hello, \w+/g);
  assert.deepEqual(answers, ['hello, you', ...hosts.map(() => 'hello, world')]);
  await step('a function in a jail calls another', serves);
  await step('an image runs', () => deployImage(operator));
  assert.doesNotMatch((await onAll("systemctl show -p NRestarts 'baton-*'")).join(), /=[1-9]/);
}

async function loseAHost(): Promise<void> {
  const leader = (await list(operator, 'replicas')).find(({ role }) => role === 'leader');
  const host = hosts.find(({ address }) => leader?.grpc === `${address}:${PORTS.grpc}`) as Host;
  await step(`the leader's host ${host.address} loses power, and the others deploy and serve`, async () => {
    await host.cutPower();
    await eventually(() => deployAndCall(operator, true));
  });
  await step('it boots, and rejoins by itself', () => host.boot().then(() => serves()));
}

async function renew(): Promise<void> {
  const pids = (): Promise<string[]> => onAll("systemctl show -p MainPID 'baton-*' | sort");
  const showNewOnes = async (): Promise<void> => {
    for (const { address } of hosts)
      for (const [unit, port] of LISTENERS)
        await showsCertificate(operator, address, port, `.baton/hosts/${address}/tls/${unit}`);
  };
  const before = await pids();
  await follow('Renew the certificates');
  await assert.rejects(showNewOnes, /AssertionError/);
  await follow('Copy the configuration');
  await step('all processes show their new certificates, without a restart', async () => {
    await eventually(showNewOnes);
    await onAll('systemctl reload baton-nats');
    await serves();
    assert.deepEqual(await pids(), before);
  });
}

async function restartNats(): Promise<void> {
  await follow('Restart the NATS servers');
  await step('each left in lame duck mode, and has the clients of its own host again', async () => {
    for (const { address, sh: there } of hosts) {
      assert.match(
        await there('journalctl -u baton-nats'),
        /Entering lame duck mode.*Deactivated successfully/s,
      );
      await eventually(async () => {
        const peers = await there(`ss -Htn state established dport :${PORTS.nats}`);
        assert.deepEqual(new Set(peers.match(/[\d.]+(?=:)/g)), new Set(['127.0.0.1', address]));
      });
    }
    await serves();
  });
}

/** On a busy machine only the NATS server fails quickly enough for systemd's usual limit. */
function failOften(): Promise<void> {
  const [host] = hosts as [Host];
  return step('all units of a host fail more than five times, and come back with their files', async () => {
    await host.sh("mv /etc/baton /etc/away; systemctl kill --kill-whom=main -s KILL 'baton-*'");
    for (const [unit] of LISTENERS)
      await eventually(() => host.sh(`[ $(systemctl show --value -p NRestarts baton-${unit}) -gt 7 ]`));
    await host.sh('mv /etc/away /etc/baton');
    await serves();
  });
}

async function limitMemory(): Promise<void> {
  const offers = async (): Promise<number[]> =>
    (await list(operator, 'workers')).map(({ memoryMib }) => memoryMib);
  const [before] = await offers();
  await follow("Limit the workers' memory");
  await step(`under MemoryMax=2G each worker offers 1536 MiB instead of ${before}`, async () => {
    await eventually(async () => assert.deepEqual(await offers(), [1_536, 1_536, 1_536]));
    await serves();
  });
}

async function leaveJails(): Promise<void> {
  await step('as root, a worker does not start with a file that does not demand jails', async () => {
    await onAll('sed -i /isolation/d /etc/baton/worker.yaml; ! systemctl restart baton-worker');
    await eventually(() => onAll('journalctl | grep "worker.yaml lacks"'));
  });
  await follow('Workers without jails');
  await step('as the user baton it serves', () => serves(false));
}
