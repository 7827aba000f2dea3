/**
 * Runs the commands of docs/functions/domains.md#from-a-new-server on a new server, with Pebble in place of
 * Let's Encrypt. Then two more hosts join, and a new domain must be served by all three within ten seconds of
 * its deployment.
 */
import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Pebble } from '../../https/pebble.ts';
import { block } from '../../setup/manual.ts';
import { Host, newServer } from '../hosts.ts';
import { plugIn } from '../network.ts';
import { PACKAGES, withPackage } from '../package.ts';
import { extended, rootOn } from '../roots.ts';
import { eventually, FOLDER, sh, step } from '../steps.ts';

const OUTSIDE = '192.0.2.53';
const ADDRESSES = ['192.0.2.1', '192.0.2.2', '192.0.2.3'] as const;
const LIMIT_MS = 10_000;

const commands = block('From a new server').trim().split('\n');
assert.ok(commands.length <= 5, 'the manual has over five commands');
const [install = '', init = '', enable = '', deploy = '', call = ''] = commands;
const server = await step('a Debian server with Node 26', newServer);
const installed = await step(install, () => withPackage(server, `${install}\n`));
const prepared = [
  (await extended(server, `apt-get install -y --no-install-recommends ${PACKAGES}`))[0] ?? '',
  ...installed,
];

const outside = `--net=${await plugIn(OUTSIDE)}`;
const pebble = await Pebble.open({
  host: OUTSIDE,
  ports: [14_000, 15_000, 53, 8_055],
  httpPort: 80,
  prefix: ['nsenter', outside],
});
const root = join(FOLDER, 'root.crt');
writeFileSync(root, await pebble.root());
const hosts = [
  await newHost(ADDRESSES[0]),
  await newHost(ADDRESSES[1]),
  await newHost(ADDRESSES[2]),
] as const;
const [a, b, c] = hosts;

try {
  await joinOthers(await followManual());
  const tookMs = await step('a new domain is served by every host', deployDomain);
  await step('Go and Chromium verify the chain', verifyWithOthers);
  assert.ok(tookMs <= LIMIT_MS, `the new domain took over ${LIMIT_MS} ms`);
} catch (error) {
  for (const host of hosts)
    process.stderr.write(
      `\n--- ${host.address}\n${await host.sh("journalctl -u 'baton-*' -n 60 -o cat").catch(String)}\n`,
    );
  throw error;
} finally {
  await pebble.close();
}
// The machines end with this process.
process.exit(0);

async function newHost(address: string): Promise<Host> {
  const { path } = await rootOn(prepared);
  appendFileSync(join(path, 'etc/hosts'), '127.0.0.1 localhost\n');
  rmSync(join(path, 'etc/resolv.conf'), { force: true });
  writeFileSync(join(path, 'etc/resolv.conf'), `nameserver ${OUTSIDE}\n`);
  copyFileSync(pebble.caFile, join(path, 'root/directory.crt'));
  copyFileSync(root, join(path, 'root/root.crt'));
  writeFileSync(join(path, 'root/hello.ts'), 'export default () => "hello";\n');
  const host = new Host(address, path);
  await host.boot();
  return host;
}

/** @returns the output of `init` */
async function followManual(): Promise<string> {
  const run = (command: string, more = ''): Promise<string> =>
    step(command, () => a.sh(`cd; ${command} ${more}`));
  await pebble.point('shop.example.com', a.address);
  const printed = await run(init);
  assert.match(await run(enable, `--directory ${pebble.directory} --ca directory.crt`), /terms/);
  assert.match(
    await run(deploy),
    /^ {2}https:\/\/shop\.example\.com\n {2}certificate of shop\.example\.com: /m,
  );
  assert.equal(await run(call, '--cacert root.crt'), 'hello');
  assert.equal(await a.sh('cd; curl -sL --cacert root.crt http://shop.example.com'), 'hello');
  return printed;
}

async function joinOthers(printed: string): Promise<void> {
  const command = `baton host join ${a.address} --replica --token ${/--replica --token (\S+)/.exec(printed)?.[1]}`;
  await step(`${b.address} joins`, () => b.sh(command));
  await step(`${c.address} joins while port 80 is taken, and takes it later`, async () => {
    await c.sh('systemd-run --unit other busybox httpd -f -p 80 -h /tmp');
    await eventually(() => c.sh('curl -s http://127.0.0.1/'));
    assert.match(await c.sh(`${command} 2>&1`), /warning: port 80 is in use by busybox \(pid \d+\)/);
    await eventually(async () =>
      assert.match(await a.sh('baton status --json'), /port 80 of data plane dp3/),
    );
    await c.sh('systemctl stop other');
    await eventually(async () => assert.doesNotMatch(await a.sh('baton status --json'), /port 80/));
  });
}

/** @returns the time from the deployment to the last verified request */
async function deployDomain(): Promise<number> {
  await pebble.point('blog.example.com', ...ADDRESSES);
  const beganMs = performance.now();
  await a.sh('cd; baton deploy hello.ts --name blog --set routes=blog.example.com');
  const deployedMs = performance.now() - beganMs;
  for (const address of ADDRESSES) {
    const curl = `curl -sf --noproxy '*' --cacert ${root} --resolve blog.example.com:443:${address} https://blog.example.com`;
    assert.equal(await eventually(() => sh(`nsenter ${outside} ${curl}`)), 'hello');
  }
  const tookMs = performance.now() - beganMs;
  process.stdout.write(
    `deployed after ${Math.round(deployedMs)} ms, verified after ${Math.round(tookMs)} ms, `,
  );
  return tookMs;
}

async function verifyWithOthers(): Promise<void> {
  const [verify, nss] = [join(FOLDER, 'verify'), join(FOLDER, '.pki/nssdb')];
  await sh(`CGO_ENABLED=0 GOTOOLCHAIN=local go build -o ${verify} test/deploy/inside/verify.go`);
  for (const address of ADDRESSES)
    assert.equal(
      await sh(`SSL_CERT_FILE=${root} nsenter ${outside} ${verify} https://blog.example.com ${address}:443`),
      'HTTP/2.0 hello',
    );
  const flags = `--headless --no-sandbox --disable-gpu --no-proxy-server --disable-background-networking --host-resolver-rules='MAP blog.example.com ${b.address}, MAP * ~NOTFOUND'`;
  const browse = (): Promise<string> =>
    sh(`HOME=${FOLDER} nsenter ${outside} chromium ${flags} --dump-dom http://blog.example.com`);
  await sh(
    `mkdir -p ${nss}; certutil -d sql:${nss} -N --empty-password; certutil -d sql:${nss} -A -t C,, -n pebble -i ${root}`,
  );
  assert.match(await browse(), />hello</);
}
