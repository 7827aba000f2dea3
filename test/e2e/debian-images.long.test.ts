/**
 * Images built from Debian's packages, with the entry scripts, users and log links that the official images
 * have.
 */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { SERVER } from '../fixtures/container-image.ts';
import { http, TestCluster, until } from './harness.ts';

const run = promisify(execFile);
const MINUTE_MS = 60_000;

const absent = ['mmdebstrap', 'skopeo', 'umoci'].filter((name) => spawnSync(name, ['--version']).error);
const { obstacle = '' } = await examineHost({ runtime: 'crun' });
const missing = absent.length > 0 ? `needs ${absent.join(', ')}` : obstacle;

const BOOTSTRAP = [
  '--variant=essential',
  '--include=nginx,apache2,gosu,sudo,libcap2-bin,iputils-ping',
  'bookworm',
];

/** The second layer, as a Dockerfile's RUN would make it. www-data is user 33. */
const CUSTOMIZE = `set -e; umask 022
mkdir -p var/log/nginx var/log/apache2 var/www/html etc/sudoers.d srv
chown 0:4 var/log/nginx var/log/apache2 && chmod 750 var/log/apache2
for server in nginx apache2; do
  ln -s /dev/stdout var/log/$server/access.log
  ln -s /dev/stderr var/log/$server/error.log
done
echo 'for the workers' | install -m 600 -o 33 -g 33 /dev/stdin var/www/html/theirs.txt
echo 'for root' | install -m 600 /dev/stdin var/www/html/roots.txt
echo 'www-data ALL=(ALL) NOPASSWD: ALL' | install -m 440 /dev/stdin etc/sudoers.d/www-data`;

const SCRIPTS = {
  'docker-entrypoint.sh': `#!/bin/sh
set -e
if [ "$1" = nginx ]; then
  sed -i 's/^worker_processes .*/worker_processes 2;/' /etc/nginx/nginx.conf
  echo "$0: ready for start up"
fi
exec "$@"`,
  'apache2-foreground': `#!/bin/bash
set -e
. /etc/apache2/envvars
rm -f "$APACHE_PID_FILE"
install -d -o "$APACHE_RUN_USER" -g "$APACHE_RUN_GROUP" "$APACHE_RUN_DIR" "$APACHE_LOCK_DIR"
exec apache2 -DFOREGROUND "$@"`,
  'steps-down.sh': `#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
  chown -R www-data:www-data /srv
  printf 'su: %s; ' "$(su -s /bin/sh -c 'id -un' nobody)" >/tmp/as-root
  exec gosu www-data "$0" "$@"
fi
ping -c 1 127.0.0.1 >/dev/null
printf '%sgosu: %s; sudo: %s' "$(cat /tmp/as-root)" "$(id -un)" "$(sudo id -un)" >/srv/says
exec "$@"`,
  'srv/server.pl': SERVER,
};

/** Takes a minute and needs a Debian mirror, so the result is kept for later runs. */
async function debianRoot(): Promise<string> {
  const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'baton-tests');
  const file = join(
    cache,
    `${createHash('sha256').update(BOOTSTRAP.join(' ')).digest('hex').slice(0, 12)}.tar`,
  );
  if (existsSync(file)) return file;
  mkdirSync(cache, { recursive: true });
  const unfinished = join(cache, `unfinished-${process.pid}.tar`);
  await run('mmdebstrap', ['--quiet', ...BOOTSTRAP, unfinished]);
  renameSync(unfinished, file);
  return file;
}

describe.skipIf(missing !== '')(`an image of Debian's packages${missing && `: ${missing}`}`, () => {
  const cluster = new TestCluster();
  const directory = mkdtempSync(join(tmpdir(), 'baton-debian-'));
  const umoci = (...words: readonly string[]): Promise<unknown> => run('umoci', words, { cwd: directory });

  beforeAll(async () => {
    const layer = join(directory, 'layer');
    mkdirSync(layer);
    await run('sh', ['-c', CUSTOMIZE], { cwd: layer });
    for (const [name, text] of Object.entries(SCRIPTS))
      writeFileSync(join(layer, name), text, { mode: 0o755 });
    await run('tar', ['--numeric-owner', '-cf', '../layer.tar', '.'], { cwd: layer });
    await umoci('init', '--layout', 'image');
    await umoci('new', '--image', 'image:base');
    for (const file of [await debianRoot(), 'layer.tar'])
      await umoci('raw', 'add-layer', '--image', 'image:base', file);
    await cluster.up(...'--replicas 1 --workers 1 --data-planes 1 --isolation jail'.split(' '));
  }, 15 * MINUTE_MS);
  afterAll(async () => {
    await cluster.close();
    rmSync(directory, { recursive: true });
  });

  async function deploy(name: string, config: Readonly<Record<string, readonly string[]>>): Promise<string> {
    const flags = Object.entries(config).flatMap(([key, values]) =>
      values.map((value) => `--config.${key}=${value}`),
    );
    await umoci('config', '--image', 'image:base', '--tag', name, ...flags);
    const image = `oci:${directory}/image:${name}`;
    const { code, stderr } = await cluster.baton('deploy', '--image', image, '--name', name);
    expect(code, stderr).toBe(0);
    return `${cluster.view.dataPlanes[0]?.url}/function/${name}`;
  }

  const NGINX = {
    entrypoint: ['/docker-entrypoint.sh'],
    cmd: ['nginx', '-g', 'daemon off;'],
    stopsignal: ['SIGQUIT'],
  };
  const APACHE = { cmd: ['/apache2-foreground'], stopsignal: ['SIGWINCH'] };

  it.each([
    ['nginx', NGINX],
    ['apache', APACHE],
  ])(
    'serves with %s, whose workers are www-data and log to stdout and stderr',
    { timeout: 5 * MINUTE_MS },
    async (name, config) => {
      const url = await deploy(name, { ...config, exposedports: ['80/tcp'] });
      const page = await http(`${url}/`);
      expect(page.status).toBe(200);
      expect(String(page.headers['server']).toLowerCase()).toContain(name);
      expect((await http(`${url}/theirs.txt`)).body).toBe('for the workers\n');
      expect((await http(`${url}/roots.txt`)).status).toBe(403);
      await until('both logs', async () => {
        const { stdout, stderr } = await cluster.baton('logs', name);
        return ['"GET /theirs.txt HTTP/1.1" 200', 'Permission denied'].every((text) =>
          (stdout + stderr).includes(text),
        );
      });
    },
  );

  it(
    'changes its user with su, gosu and sudo, and runs ping, which has a file capability',
    { timeout: 5 * MINUTE_MS },
    async () => {
      const url = await deploy('steps-down', {
        entrypoint: ['/steps-down.sh'],
        cmd: ['perl', '/srv/server.pl'],
      });
      expect((await http(url)).body).toBe('su: nobody; gosu: www-data; sudo: root');
    },
  );
});
