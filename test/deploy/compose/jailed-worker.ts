/**
 * Worker w1 of compose.jails.yaml. Docker starts a privileged container only if it has every capability
 * itself, which a test's machine does not. So the worker is a machine, with the image's files and the
 * service's settings, in the network of a real container.
 */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Machine, type Mount } from '../machine.ts';
import { rootOn } from '../roots.ts';
import { FOLDER, sh, type Shell } from '../steps.ts';
import { SHARED } from './engine.ts';

/** As `docker compose config` prints it. */
interface Service {
  readonly image: string;
  readonly command: readonly string[];
  readonly user?: string;
  readonly privileged?: boolean;
  readonly security_opt?: readonly string[];
  readonly read_only: boolean;
  readonly tmpfs: readonly string[];
}

interface ImageConfig {
  readonly Entrypoint: readonly string[];
  readonly Env: readonly string[];
}

/** The container of w1 must be stopped. Its file is changed as the header of compose.jails.yaml says. */
export async function startJailedWorker(operator: Shell): Promise<Machine> {
  const merged = 'docker compose -f deploy/compose.yaml -f deploy/compose.jails.yaml config --format json';
  const service = JSON.parse(await operator(`${merged} | jq .services.w1`)) as Service;
  assert.deepEqual([service.user, service.privileged, service.security_opt], ['root', true, undefined]);
  const inspect = `docker image inspect --format '{{json .Config}}' ${service.image}`;
  const image = JSON.parse(await operator(inspect)) as ImageConfig;
  await operator(`docker compose run --detach --name holder --use-aliases --no-deps --entrypoint sleep w1 1d
    mkdir /shared/root; docker export holder | tar -x -C /shared/root
    docker exec holder cat /etc/resolv.conf >/shared/resolv.conf; cp -a .baton/compose /shared/files
    jq '.isolation = "jail"' .baton/compose/w1.json >/shared/w1.json`);
  const shared = (name: string, target: string): Mount => ({ source: join(SHARED, name), target });
  return new Machine({
    root: (await rootOn([join(SHARED, 'root')])).path,
    argv: [...image.Entrypoint, ...service.command],
    env: Object.fromEntries(image.Env.map((pair) => pair.split('=', 2))) as Record<string, string>,
    // This process sees only the processes of its part.
    network: `/proc/${await sh("pgrep --full --exact 'sleep 1d'")}/ns/net`,
    mounts: [
      shared('resolv.conf', '/etc/resolv.conf'),
      shared('w1.json', '/etc/baton/worker.json'),
      shared('files/tls/w1', '/etc/baton/tls/worker'),
      { source: mkdtempSync(join(FOLDER, 'volume-')), target: '/var/lib/baton', isWritable: true },
    ],
    tmpfs: service.tmpfs,
    isReadOnly: service.read_only,
  });
}
