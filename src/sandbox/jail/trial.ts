/** Tries what jails are made of, and then a jail. */
import { chmodSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { explain } from '../../lib/errors.ts';
import { NO_HOST_PORTS } from '../../lib/host-ports.ts';
import { bundleOf } from './bundle.ts';
import { findHome } from './cgroup-home.ts';
import { JailCgroups } from './cgroups.ts';
import { Keeper, quoted } from './keeper.ts';
import { Addresses } from './network-addresses.ts';
import { rulesOf } from './network-rules.ts';
import { OciRuntime } from './oci-runtime.ts';
import { run, TIMED_OUT, TIMEOUT_S } from './programs.ts';
import { makeRoot } from './root.ts';

export interface Tried {
  readonly name: string;
  /** Undefined: it works. */
  readonly error: string | undefined;
}

const RULES = rulesOf({
  ...{ table: 'baton', open: 1, shut: 2, listenHost: undefined },
  ...{ services: [], ports: { from: 20_000, to: 20_000 }, uplinks: [], exits: [] },
  ...{ addresses: new Addresses('198.18.0.0/16'), hostPorts: NO_HOST_PORTS, hostNetworks: [] },
});
const NETWORK = `ip link add one type veth peer name two && nft -f - <<'END'
${RULES}END`;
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
    const root = join(mounts, 'inner', 'root');
    const around = { root, isRootWritable: false, shared: {}, network: '/proc/self/ns/net' };
    const first = { args: ['/bin/sh', '-c', 'true'], env: {}, cwd: '/' };
    const oci = new OciRuntime(runtime, join(mounts, 'state'));
    const bundle = bundleOf(first, { ...around, cgroup: cgroups.pathOf(id), isGvisor: oci.isGvisor });
    writeFileSync(join(folder, 'config.json'), JSON.stringify(bundle));
    const make = makeRoot(root, { path: '', resolvConf: '', callerHosts: '' });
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
    const start = oci.command('run', '--bundle', folder, id);
    const alone = `timeout -s KILL ${TIMEOUT_S} unshare --net ${start}`;
    // 137 is the status after SIGKILL.
    const report = `{ status=$?; [ $status != 137 ] || said='the jail ${TIMED_OUT}, or was killed'; ! echo "\${said:-the jail exited with status $status}"; }`;
    // Pipes of its own: crun gives stdin to the user inside, and runsc shuts down a socket that is its stdout.
    const jail = `mkdir root && (${make}) && { said=$(true | ${alone} 2>&1) || ${report}; }`;
    return [...parts, await tried('a jail', inside(jail))];
  } finally {
    await keeper.close();
    // Never with what is inside: the host's own directories are mounted there.
    rmSync(join(folder, 'config.json'), { force: true });
    for (const empty of [mounts, folder]) rmdirSync(empty);
  }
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
