/** Tries what jails are made of, and then a jail. */
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { systemClock } from '../../../os/clock.ts';
import { explain } from '../../../lib/errors.ts';
import { NO_HOST_PORTS } from '../../../lib/host-ports.ts';
import { limits } from '../../../lib/limits.ts';
import { until } from '../../../lib/waiting.ts';
import { bundleOf } from '../bundle.ts';
import { findHome } from '../cgroup-home.ts';
import { JailCgroups } from '../cgroups.ts';
import { directoryInside, JailFolder, sharedOf } from '../jail-folder.ts';
import { Keeper, pathOfDescriptor, quoted } from '../keeper.ts';
import { Addresses } from '../network/addresses.ts';
import { rulesOf } from '../network/rules.ts';
import { OciRuntime } from '../oci-runtime.ts';
import { run, TIMED_OUT, TIMEOUT_S } from './programs.ts';
import { makeRoot } from '../root.ts';

export interface Tried {
  readonly name: string;
  /** Undefined: it works. */
  readonly error: string | undefined;
}

/**
 * Stem cells get their function's files this way. crun 1.27 fails it
 * (https://github.com/containers/crun/issues/2097).
 */
export const LATE_MOUNTS = 'late mounts';

const RULES = rulesOf({
  ...{ table: 'baton', open: 1, shut: 2, listenHost: undefined },
  ...{ services: [], ports: { from: 20_000, to: 20_000 }, uplinks: [], exits: [] },
  publicPorts: [],
  ...{ addresses: new Addresses('198.18.0.0/16'), hostPorts: NO_HOST_PORTS, hostNetworks: [] },
});
const NETWORK = `ip link add one type veth peer name two && nft -f - <<'END'
${RULES}END`;
const OWN_NETWORK = '/proc/self/ns/net';
const OVERLAY =
  'mkdir lower upper work merged && mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work baton merged';

/** Nothing of it is left. @param runtime the OCI runtime */
export async function tryJails(runtime: string): Promise<readonly Tried[]> {
  const folder = mkdtempSync(join(tmpdir(), 'baton-doctor-'));
  const id = basename(folder);
  const home = findHome();
  const keeper = new Keeper();
  const cgroups = new JailCgroups(keeper, home, id);
  const mounts = join(folder, 'mounts');
  // This directory is only there if the mount succeeded.
  const inner = quoted(join(mounts, 'inner'));
  const inside = (commands: string): Promise<string> =>
    keeper.run(`(umask 022 && cd ${inner} && ${commands})`);
  try {
    // The users inside must be able to pass.
    chmodSync(folder, 0o711);
    mkdirSync(mounts);
    const parts = await Promise.all([
      tried('user namespaces', demand('unshare', '--user', 'true')),
      tried('networks', demand('unshare', '--net', 'sh', '-c', NETWORK)),
      tried('mounts', keeper.run(`mount -t tmpfs -o mode=711 baton ${quoted(mounts)} && mkdir ${inner}`)),
      tried('overlay mounts', inside(OVERLAY)),
      tried(
        'cgroups',
        cgroups.prepare().then(() => cgroups.make(id)),
      ),
    ]);
    const site = {
      keeper,
      oci: new OciRuntime(runtime, join(mounts, 'state')),
      id,
      cgroup: cgroups.pathOf(id),
    };
    const running = inside('mkdir root files && touch files/handler').then(() =>
      runJail(site, join(mounts, 'inner')),
    );
    const jail = await tried('a jail', running);
    if (jail.error !== undefined) return [...parts, jail];
    const error = (await running)
      ? undefined
      : `${runtime} hides mounts that are made after the start of a jail`;
    return [...parts, { name: LATE_MOUNTS, error }, jail];
  } finally {
    await keeper.close();
    // Never with what is inside: the host's own directories are mounted there.
    for (const empty of [mounts, folder]) rmdirSync(empty);
  }
}

interface TrialSite {
  readonly keeper: Keeper;
  readonly oci: OciRuntime;
  readonly id: string;
  readonly cgroup: string;
}

/** It waits for the mount of its files, for a limited time in case this process ends. */
const STEM_CELL = `: >/run/started; n=${20 * TIMEOUT_S}
until [ -e /run/mounted ] || [ $((n -= 1)) = 0 ]; do sleep 0.05; done
[ ! -e "$1/handler" ] || : >/run/found`;

/**
 * Runs a jail with the mounts of a handler.
 * @param parent has `root` and `files`
 * @returns whether it saw files that were mounted after its start
 */
async function runJail({ keeper, oci, id, cgroup }: TrialSite, parent: string): Promise<boolean> {
  const root = join(parent, 'root');
  const path = join(parent, 'bundle');
  await keeper.run(`(umask 022 && ${makeRoot(root, { path: '', resolvConf: '', callerHosts: '' })})`);
  const folder = new JailFolder(keeper, path);
  const network = openSync(OWN_NETWORK, 'r');
  try {
    await folder.make({ network });
    const first = {
      args: ['/bin/sh', '-c', STEM_CELL, 'sh', directoryInside(oci)],
      env: { PATH: '/usr/bin:/bin' },
      cwd: '/',
    };
    const bundle = bundleOf(first, {
      root,
      isRootWritable: false,
      shared: sharedOf(path, oci),
      sys: join(path, 'sys'),
      network: OWN_NETWORK,
      cgroup,
      isGvisor: oci.isGvisor,
    });
    writeFileSync(folder.fromOutside('config.json'), JSON.stringify(bundle));
    let hasEnded = false;
    const start = `nsenter --mount=${pathOfDescriptor(folder.namespace)} unshare --net ${oci.command('run', '--bundle', path, id)}`;
    const ended = keeper.run(withTimeout(start)).finally(() => (hasEnded = true));
    const mounted = until(systemClock, () => hasEnded || existsSync(folder.fromOutside('run/started')), {
      everyMs: 10,
    })
      .then(() => folder.mountFiles(join(parent, 'files'), limits.jailWritableMiB))
      .finally(() => writeFileSync(folder.fromOutside('run/mounted'), ''));
    await Promise.allSettled([ended, mounted]);
    await ended;
    await mounted;
    return existsSync(folder.fromOutside('run/found'));
  } finally {
    closeSync(network);
    await folder.remove();
  }
}

function withTimeout(start: string): string {
  // 137 is the status after SIGKILL.
  const report = `{ status=$?; [ $status != 137 ] || said='the jail ${TIMED_OUT}, or was killed'; ! echo "\${said:-the jail exited with status $status}"; }`;
  // Pipes of its own: crun gives stdin to the user inside, and runsc shuts down a socket that is its stdout.
  return `said=$(true | timeout -s KILL ${TIMEOUT_S} ${start} 2>&1) || ${report}`;
}

async function tried(name: string, work: Promise<unknown>): Promise<Tried> {
  return work.then(
    () => ({ name, error: undefined }),
    (error: unknown) => ({ name, error: explain(error) }),
  );
}

async function demand(file: string, ...args: readonly string[]): Promise<void> {
  const { isOk, output } = await run(file, ...args);
  if (!isOk) throw new Error(output);
}
