/**
 * One host with systemd, under load: its data planes restart, are upgraded and change their number, and no
 * request fails.
 */
import assert from 'node:assert/strict';
import { Host, newServer } from '../hosts.ts';
import { RemoteLoad } from '../load.ts';
import { leave } from '../operator.ts';
import { withPackage } from '../package.ts';
import { rootOn } from '../roots.ts';
import { eventually, step } from '../steps.ts';

const server = await step('a Debian server with Node 26', newServer);
const installed = await step('baton', () => withPackage(server, 'npm install --global ./baton.tgz\n'));
const host = new Host('192.0.2.1', (await rootOn(installed)).path);
await host.boot();

const AUTHORITY = '/etc/baton/tls/data-plane/ca.crt';
/**
 * It waits at the kept port. `baton invoke` would first ask the leader, which may list no data plane during a
 * slow restart.
 */
const CALL = `curl -fsS --cacert ${AUTHORITY} https://${host.address}:8080/function/hello`;

const run = (commands: string): Promise<string> => step(commands, () => host.sh(`cd\n${commands}`));

try {
  await scenario();
} catch (error) {
  process.stderr.write(await host.sh("journalctl -u 'baton-*' -n 200 -o cat").catch(String));
  throw error;
}
// The machine ends with this process.
process.exit(0);

async function scenario(): Promise<void> {
  await run(`baton host init --address ${host.address} --data-planes 2`);
  await run('baton deploy /opt/baton/current/examples/hello.ts --min 1');
  const load = await RemoteLoad.onHosts('192.0.2.101', await host.sh(`cat ${AUTHORITY}`));
  await load.add(host.address);
  await run('baton host set-data-planes 1');
  await run(`for i in $(seq 10); do systemctl restart baton-data-plane; ${CALL}; done`);
  await run('baton host upgrade ./baton.tgz');
  await run('baton host set-data-planes 3');
  await run(`systemctl restart 'baton-data-plane*'; ${CALL}`);
  const report = await load.report();
  load.stop();
  assert.deepEqual([report.failures, report.lost], [[], []]);
  assert.ok(report.requests > 500);

  const listeners = (): Promise<string> => host.sh("ss -Hltn '( sport = 443 or sport = 8080 )' | wc -l");
  await run("systemctl stop 'baton-data-plane*'");
  assert.equal(await listeners(), '2');
  await step('the ports close', () => eventually(async () => assert.equal(await listeners(), '0')));
  await step('all three serve again after a reboot', async () => {
    await host.cutPower();
    await host.boot();
    await eventually(() =>
      host.sh('for port in 7411 7412 7413; do curl -fsS 127.0.0.1:$port/readyz?connected; done'),
    );
  });
  await step('the host leaves, and nothing remains', () => leave(host.sh, '--force'));
}
