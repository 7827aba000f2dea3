/** Runs the manual's login to a private registry on a host with systemd, which then loses its power. */
import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PASSWORDS } from '../../integration/images/registry.ts';
import { commandsOf, replaced } from '../../setup/manual.ts';
import { Host, newServer } from '../hosts.ts';
import { PACKAGES, withPackage } from '../package.ts';
import { extended, rootOn } from '../roots.ts';
import { eventually, step } from '../steps.ts';

const REGISTRY = 'registry.example';
const CERTIFICATES = `/etc/containers/certs.d/${REGISTRY}`;
const CONFIG = {
  version: '0.1',
  storage: { filesystem: { rootdirectory: '/var/lib/docker-registry' } },
  http: {
    addr: '127.0.0.1:5000',
    tls: { certificate: `${CERTIFICATES}:5000/ca.crt`, key: '/etc/registry.key' },
  },
  auth: { htpasswd: { realm: 'test', path: '/etc/registry.passwords' } },
};

const server = await step('a Debian server with Node 26 and a registry', async () =>
  extended(
    await newServer(),
    `apt-get install -y --no-install-recommends ${PACKAGES} docker-registry sudo openssl`,
  ),
);
const { path } = await rootOn(
  await step('"Install baton"', () => withPackage(server, commandsOf('Install baton'))),
);
appendFileSync(join(path, 'etc/hosts'), `127.0.0.1 localhost ${REGISTRY}\n192.0.2.1 a.example\n`);
writeFileSync(join(path, 'etc/docker/registry/config.yml'), JSON.stringify(CONFIG));
writeFileSync(join(path, 'etc/registry.passwords'), PASSWORDS);
const host = new Host('192.0.2.1', path);
await host.boot();

/**
 * Each image has its own digest, so the worker must pull it. The operator's own login is in their session.
 */
function deploy(name: string): Promise<string> {
  return host.sh(`export XDG_RUNTIME_DIR=$(mktemp -d); cd $XDG_RUNTIME_DIR
    skopeo login -u me -p secret ${REGISTRY}:5000 >/dev/null
    cp /bin/busybox .; echo ${name} >index.html; tar -cf layer.tar busybox index.html
    umoci init --layout image; umoci new --image image:1; umoci raw add-layer --image image:1 layer.tar
    skopeo copy -q oci:image:1 docker://${REGISTRY}:5000/${name}:1
    baton deploy --image ${REGISTRY}:5000/${name}:1 -- /busybox sh -c 'exec /busybox httpd -f -p $PORT' >&2
    baton invoke ${name}`);
}

await step('the registry has a certificate', () =>
  host.sh(`mkdir -p ${CERTIFICATES}:5000
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=${REGISTRY} -addext subjectAltName=DNS:${REGISTRY} \
      -keyout /etc/registry.key -out ${CERTIFICATES}:5000/ca.crt
    chown docker-registry /etc/registry.key; systemctl restart docker-registry`),
);
await step('"Create the cluster"', () => host.sh(`cd\n${commandsOf('Create the cluster')}`));
const recipe = replaced(commandsOf('A private registry'), REGISTRY, `${REGISTRY}:5000`).trim();
await step('a refused pull names the manual’s command', () =>
  assert.rejects(deploy('refused'), (error) => String(error).includes(`${recipe} on each worker`)),
);
// The flags stand in for the answers at skopeo's prompts.
await step('"A private registry"', () => host.sh(`${recipe} -u me -p secret`));
await step('the running worker pulls', async () => assert.equal(await deploy('first'), 'first'));
await step('the host boots again', async () => {
  await host.sh('sync');
  await host.cutPower();
  await host.boot();
  await eventually(() => host.sh('baton invoke first'));
});
await step('the worker still pulls', async () => assert.equal(await deploy('second'), 'second'));
// The machine ends with this process.
process.exit(0);
