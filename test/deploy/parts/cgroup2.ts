/**
 * The life of one host on the kernel that users have, with cgroup v2 and its own nftables: from `baton host
 * init` to `baton host leave`.
 */
import assert from 'node:assert/strict';
import { block } from '../../setup/manual.ts';
import { bootable, Guest, GUEST_ADDRESS, patiently } from '../guest.ts';
import { newServer } from '../hosts.ts';
import { deployAndCall, deployImage, leave } from '../operator.ts';
import { PACKAGES, withPackage } from '../package.ts';
import { extended } from '../roots.ts';
import { sh, step, words } from '../steps.ts';

const WORKER = '/sys/fs/cgroup/system.slice/baton-worker.service';
const LIMIT_MIB = 64;

interface Reply {
  readonly sandbox: string;
  readonly calls: number;
}

interface Sandbox {
  readonly function: string;
  readonly state: string;
  readonly pid: number;
}

interface Status {
  readonly workers: readonly { readonly usedMemoryMib?: number }[];
}

const server = await step('a Debian server with a kernel and Node 26', async () =>
  extended(await bootable(await newServer()), `apt-get install -y --no-install-recommends ${PACKAGES}`),
);
const guest = await step('its disk, with baton', async () =>
  Guest.make(await withPackage(server, block('Install baton')), (root) =>
    sh(`cp -r --parents examples/hello.ts test/deploy/inside ${root}/root`),
  ),
);

try {
  await step('it boots, with cgroup v2 only', async () => {
    await guest.boot();
    assert.equal(await guest.sh('findmnt -n -t cgroup,cgroup2 -o FSTYPE'), 'cgroup2');
  });
  await step('baton host init', init);
  await step('a handler in a jail calls another', async () => {
    await guest.sh('baton deploy examples/hello.ts');
    await deployAndCall(guest.sh, true);
  });
  await step('an image runs', () => deployImage(guest.sh));
  await step('the measured memory of a sandbox and of the host is the kernel’s', measuredMemory);
  await step('the kernel kills a function at its memory limit', outOfMemory);
  await step('three busy sandboxes of a function get the CPU of one', weights);
  await step('an idle function is frozen, and resumes with its memory', pause);
  await step('a clone has a cgroup of its own, and its template outlives it', clones);
  await step('it reboots, and both kinds of function serve again', async () => {
    await guest.reboot();
    await patiently(async () => assert.match(await call('hello'), /hello, world/));
    assert.equal(await patiently(() => call('site')), 'from an image');
  });
  await step('it leaves, and only its settings remain', () => leave(guest.sh, '--force', true));
} catch (error) {
  process.stderr.write(`\n${await guest.lastLines()}`);
  throw error;
}
// The guest ends with this process.
process.exit(0);

function call(path: string): Promise<string> {
  const url = `https://${GUEST_ADDRESS}:8080/function/${path}`;
  return guest.sh(`curl -sS --fail-with-body --cacert /etc/baton/tls/data-plane/ca.crt ${url}`);
}

async function count(name: string): Promise<Reply> {
  return JSON.parse(await call(name)) as Reply;
}

async function sandboxesOf(name: string): Promise<Sandbox[]> {
  const rows = JSON.parse(await guest.sh('baton get sandboxes --json')) as Sandbox[];
  return rows.filter((row) => row.function === name);
}

async function cgroupOf(pid: number): Promise<string> {
  return `/sys/fs/cgroup${await guest.sh(`cut -d: -f3 /proc/${pid}/cgroup`)}`;
}

async function init(): Promise<void> {
  const settings = block('A slow machine');
  await guest.sh(`mkdir /etc/baton; ${words('printf', '%s', settings)} >/etc/baton/settings.yaml`);
  const printed = await guest.sh(`baton host init --address ${GUEST_ADDRESS} 2>&1`);
  assert.match(printed, /baton login/);
  assert.doesNotMatch(printed, /warning: (?!this host is too slow)/);
  assert.equal(await guest.sh(`cat ${WORKER}/baton-jails-*/cgroup.subtree_control`), 'cpu memory pids');
  assert.match(await guest.sh('nft list tables'), /^table inet baton/m);
}

async function measuredMemory(): Promise<void> {
  const [cgroup] = await cgroupsOfNew('measured', 1);
  const assertNear = async (reportedMiB: number, awkArguments: string): Promise<void> => {
    const kernelMiB = Number(await guest.sh(`awk ${awkArguments}`));
    assert.ok(Math.abs(reportedMiB / kernelMiB - 1) < 0.3, `${reportedMiB} MiB, not ${kernelMiB}`);
  };
  await patiently(async () => {
    const [, size] = /sandbox size: +(\d+) MiB/.exec(await guest.sh('baton describe measured')) ?? [];
    await assertNear(Number(size), `'$1 == "anon" { print $2 / 2^20 }' ${cgroup}/memory.stat`);
    const { workers } = JSON.parse(await guest.sh('baton status --json')) as Status;
    const used = `'/^MemTotal/ { total = $2 } /^MemAvailable/ { print (total - $2) / 1024 }' /proc/meminfo`;
    await assertNear(workers[0]?.usedMemoryMib ?? 0, used);
  });
  await guest.sh('baton delete measured');
}

async function outOfMemory(): Promise<void> {
  await guest.sh(
    `baton deploy test/deploy/inside/memory.mjs --name greedy --set memoryLimitMiB=${LIMIT_MIB}`,
  );
  const first = await patiently(() => count('greedy'));
  const limits = await guest.sh(`cat ${WORKER}/baton-jails-*/*/memory.max`);
  assert.ok(limits.split('\n').includes(String(LIMIT_MIB * 1.125 * 2 ** 20)), limits);
  const workerPid = 'systemctl show -p MainPID baton-worker';
  const before = await guest.sh(workerPid);
  // The worker measures once a second, and may end the sandbox before the kernel does.
  await patiently(async () => {
    await assert.rejects(call('greedy/fill'));
    assert.match(await guest.sh(`cat ${WORKER}/memory.events`), /^oom_kill [1-9]/m);
  });
  await patiently(async () =>
    assert.match(await guest.sh('baton events'), new RegExp(`greedy.*memoryLimitMiB is ${LIMIT_MIB}`)),
  );
  assert.notEqual((await patiently(() => count('greedy'))).sandbox, first.sandbox);
  assert.equal(await guest.sh(workerPid), before);
}

async function weights(): Promise<void> {
  const [many, one] = [await cgroupsOfNew('many', 3), await cgroupsOfNew('one', 1)];
  const sum = async (cgroups: readonly string[], file: string): Promise<number> =>
    Number(
      await guest.sh(
        `awk 'FNR == 1 { sum += $NF } END { print sum }' ${cgroups.map((path) => `${path}/${file}`).join(' ')}`,
      ),
    );
  const loops = await guest.sh(`for path in ${[...many, ...one].join(' ')}; do
    sh -c 'while :; do :; done' </dev/null >/dev/null 2>&1 &
    echo $! >$path/cgroup.procs; printf '%s ' $!
  done`);
  // Weights are whole numbers, so each third is rounded.
  await patiently(async () =>
    assert.equal(await sum(many, 'cpu.weight'), 3 * Math.round((await sum(one, 'cpu.weight')) / 3)),
  );
  const [manyBefore, oneBefore] = [await sum(many, 'cpu.stat'), await sum(one, 'cpu.stat')];
  await patiently(async () => assert.ok((await sum(one, 'cpu.stat')) - oneBefore > 5_000_000));
  const ratio = ((await sum(many, 'cpu.stat')) - manyBefore) / ((await sum(one, 'cpu.stat')) - oneBefore);
  assert.ok(ratio > 0.7 && ratio < 1.4, `three sandboxes got ${ratio} times the CPU of one`);
  await guest.sh(`kill ${loops}; baton delete many; baton delete one`);
}

/** @returns the cgroups of the function's sandboxes */
async function cgroupsOfNew(name: string, scale: number): Promise<string[]> {
  await guest.sh(`baton deploy test/deploy/inside/memory.mjs --name ${name} --min ${scale} --max ${scale}`);
  return patiently(async () => {
    const ready = (await sandboxesOf(name)).filter(({ state }) => state === 'ready');
    assert.equal(ready.length, scale);
    return Promise.all(ready.map(({ pid }) => cgroupOf(pid)));
  });
}

async function pause(): Promise<void> {
  const keys = ['keepPaused=1h', 'stableWindow=1s', 'scaleToZeroGrace=0s'].map((key) => `--set ${key}`);
  await guest.sh(`baton deploy test/deploy/inside/memory.mjs --name idle --max 1 ${keys.join(' ')}`);
  // A call that arrives while a sandbox is being paused starts a second one, and either could get the next
  // call.
  const untilNoneRuns = (): Promise<void> =>
    patiently(async () => assert.ok((await sandboxesOf('idle')).every(({ state }) => state === 'paused')));
  await untilNoneRuns();
  const first = await patiently(() => count('idle'));
  await untilNoneRuns();
  await patiently(() => guest.sh(`grep -x 'frozen 1' ${WORKER}/baton-jails-*/*/cgroup.events`));
  assert.deepEqual(await count('idle'), { sandbox: first.sandbox, calls: first.calls + 1 });
}

async function clones(): Promise<void> {
  // In a slow guest, the default grace period could end the clone between two commands.
  const keys = `--set clone=true --set memoryLimitMiB=${2 * LIMIT_MIB} --set scaleToZeroGrace=1h --start-timeout 10m`;
  const printed = await guest.sh(`baton deploy test/deploy/inside/memory.mjs --name cloned ${keys} 2>&1`);
  assert.doesNotMatch(printed, /not cloned/);
  const pidOf = (state: string): Promise<number> =>
    patiently(async () => {
      const found = (await sandboxesOf('cloned')).find((row) => row.state === state);
      assert.ok(found !== undefined, `no sandbox is ${state}`);
      return found.pid;
    });
  const first = await patiently(() => count('cloned'));
  const [template, clone] = [await pidOf('template'), await pidOf('ready')];
  const cgroup = await cgroupOf(clone);
  assert.equal(cgroup, `${await cgroupOf(template)}-1`);
  assert.equal(await guest.sh(`cat ${cgroup}/memory.max`), String(2 * LIMIT_MIB * 1.125 * 2 ** 20));
  await assert.rejects(call('cloned/fill'));
  assert.notEqual((await patiently(() => count('cloned'))).sandbox, first.sandbox);
  await patiently(() => guest.sh(`test ! -d ${cgroup}`));
  assert.equal(await pidOf('template'), template);
}
