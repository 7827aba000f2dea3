/** Root file systems, as layers of overlayfs. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Machine } from './machine.ts';
import { CACHE, FOLDER, lock, sh, words } from './steps.ts';

/** Directories, the uppermost first. */
export type Layers = readonly string[];

export interface Root {
  readonly path: string;
  readonly layers: Layers;
}

/** What is written there leaves the layers below as they are. */
export async function rootOn(below: Layers): Promise<Root> {
  const folder = mkdtempSync(join(FOLDER, 'root-'));
  await sh(`cd ${folder}; mkdir -m 755 upper work merged
    mount -t overlay -o index=off,lowerdir=${words(below.join(':'))},upperdir=upper,workdir=work overlay merged`);
  return { path: join(folder, 'merged'), layers: [join(folder, 'upper'), ...below] };
}

/** With this machine's way to the package registries. */
export async function runOnline({ path }: Root, commands: string): Promise<void> {
  const authorities = process.env['NODE_EXTRA_CA_CERTS'];
  const mounts = ['/etc/resolv.conf', '/etc/hosts'].map((source) => ({ source, target: source }));
  if (authorities !== undefined) mounts.push({ source: authorities, target: '/run/authorities' });
  const env = {
    DEBIAN_FRONTEND: 'noninteractive',
    npm_config_registry: await sh('npm config get registry'),
    npm_config_audit: 'false',
    npm_config_prefix: '/usr/local',
    ...(authorities !== undefined && { NODE_EXTRA_CA_CERTS: '/run/authorities' }),
  };
  await new Machine({ root: path, argv: ['sh', '-ec', commands], mounts, env }).succeeded();
}

/**
 * Stands in for an image such as `node:26-bookworm-slim`: Debian, Node and npm in /usr/local, the library
 * that Node needs, and the user `node`.
 */
export async function nodeImage(name: string): Promise<Layers> {
  const [, major, suite] = /^node:(\d+)-([a-z]+)-slim$/.exec(name) ?? [];
  if (suite === undefined) throw new Error(`nothing stands in for the image ${name}`);
  const debian = await cached(suite, async () => {
    await sh(`debootstrap --variant=minbase ${suite} ${FOLDER}/debian`);
    return `${FOLDER}/debian`;
  });
  const node = await cached(name, async () => {
    const root = await rootOn([debian]);
    await runOnline(root, 'apt-get update -qq; apt-get install -qq libatomic1');
    // npm's package `node` installs this one.
    await sh(`cd ${root.path}
      npm install --global --ignore-scripts --prefix usr/local node-linux-${process.arch}@${major} npm@11
      chroot . useradd --create-home --uid 1000 node
      printf '#!/bin/sh\\nexit 101\\n' >usr/sbin/policy-rc.d; chmod +x usr/sbin/policy-rc.d
      echo force-unsafe-io >etc/dpkg/dpkg.cfg.d/quick`);
    return root.layers[0] ?? '';
  });
  return [node, debian];
}

/** The layers after these commands. */
export async function extended(below: Layers, commands: string): Promise<Layers> {
  const layer = await cached([...below, commands].join(), async () => {
    const root = await rootOn(below);
    await runOnline(root, commands);
    return root.layers[0] ?? '';
  });
  return [layer, ...below];
}

/** Several runs may share the cache. @param make returns a directory */
export async function cached(key: string, make: () => Promise<string>): Promise<string> {
  const layer = join(CACHE, createHash('sha256').update(key).digest('hex').slice(0, 16));
  if (existsSync(`${layer}.done`)) return layer;
  mkdirSync(CACHE, { recursive: true, mode: 0o700 });
  const unlock = await lock(`${layer}.lock`);
  if (!existsSync(`${layer}.done`)) {
    await sh(`rm -rf ${words(layer)}; cp -a ${words(await make(), layer)}`);
    writeFileSync(`${layer}.done`, key);
  }
  unlock();
  return layer;
}
