/**
 * What an operator asks of a deployment. The shell is in a checkout, and has a `baton` that knows the
 * cluster.
 */
import assert from 'node:assert/strict';
import type { DataPlane, Replica, Worker } from '../../src/wire/gen/baton/api/v1/api.ts';
import { eventually, type Shell } from './steps.ts';

interface Kinds {
  readonly replicas: Replica;
  readonly 'data-planes': DataPlane;
  readonly workers: Worker;
}

export async function list<K extends keyof Kinds>(operator: Shell, kind: K): Promise<Kinds[K][]> {
  return JSON.parse(await operator(`baton get ${kind} --json`)) as Kinds[K][];
}

/** Three voters with the same state, and so many data planes and workers. */
export function untilWhole(operator: Shell, count: number): Promise<void> {
  return eventually(async () => {
    const voters = (await list(operator, 'replicas')).filter(({ voter }) => voter);
    assert.deepEqual(voters.map(({ role }) => role).sort(), ['follower', 'follower', 'leader']);
    assert.equal(new Set(voters.map(({ stateHash }) => stateHash)).size, 1);
    assert.equal((await list(operator, 'data-planes')).filter(({ live }) => live).length, count);
    assert.deepEqual(
      (await list(operator, 'workers')).map(({ state }) => state),
      Array(count).fill('alive'),
    );
  });
}

let deployed = 0;

/** Deploys and calls a new function, which calls `hello`. */
export async function deployAndCall(operator: Shell, isJailed: boolean): Promise<void> {
  const name = `look-${++deployed}`;
  await operator(`baton deploy test/deploy/inside/look.mjs --name ${name}`);
  assert.deepEqual(JSON.parse(await operator(`baton invoke ${name}`)), {
    message: 'hello, world',
    isJailed,
    node: 26,
  });
}

export const showsCertificate = (
  operator: Shell,
  host: string,
  port: number,
  directory: string,
): Promise<string> => operator(`node test/deploy/inside/shows.mjs ${host} ${port} ${directory}`);

/** Makes an image of the static BusyBox on the operator's machine, deploys and calls it. */
export async function deployImage(operator: Shell): Promise<void> {
  await operator(`mkdir /tmp/site; cp /bin/busybox /tmp/site; echo 'from an image' >/tmp/site/index.html
    umoci init --layout /tmp/image; umoci new --image /tmp/image:1
    tar -cf /tmp/layer.tar -C /tmp/site .; umoci raw add-layer --image /tmp/image:1 /tmp/layer.tar
    baton deploy --image oci:/tmp/image --name site -- /busybox sh -c 'exec /busybox httpd -f -p $PORT'`);
  assert.equal(await operator('baton invoke site'), 'from an image');
}

/**
 * The host leaves its cluster, and nothing of baton remains on it.
 * @param hasSettings the operator wrote a settings.yaml, which must remain
 */
export async function leave(host: Shell, flags = '', hasSettings = false): Promise<void> {
  await host(`baton host leave ${flags}`);
  if (hasSettings) await host('rm /etc/baton/settings.yaml && rmdir /etc/baton');
  const left =
    await host(`ls -d /etc/baton /var/lib/baton /opt/baton /etc/needrestart/conf.d/baton.conf 2>/dev/null || true
    find /etc/systemd/system /sys/fs/cgroup -name 'baton-*'; getent passwd baton || true; nft list tables; grep -l 1 /proc/sys/net/ipv4/conf/*/forwarding || true
    ip -o link | grep -v 'lo:\\|eth0' || true`);
  assert.equal(left, '');
}
