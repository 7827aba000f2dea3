/**
 * The real systemd-resolved, in namespaces of the test. It need not be installed: `apt-get download
 * systemd-resolved` and `dpkg -x` provide the program for BATON_TEST_RESOLVED, with libsystemd-shared of the
 * same version.
 */
import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { quoted } from '../../../src/sandbox/jail/keeper.ts';
import { isAllowed, Machine, shell } from './machine.ts';

const RESOLVED = process.env['BATON_TEST_RESOLVED'] ?? '/lib/systemd/systemd-resolved';
const ADDRESS = '203.0.113.77';

/** It answers from its own /etc/hosts, and has no upstream server. */
const SERVE = `mount -t tmpfs tmpfs /run && mkdir /run/systemd && cp ${quoted(RESOLVED)} /run/resolved && mount -t tmpfs tmpfs /etc &&
echo 'systemd-resolve:x:990:990::/:/bin/false' >/etc/passwd && echo 'systemd-resolve:x:990:' >/etc/group &&
echo '${ADDRESS} database.test' >/etc/hosts && mkdir /etc/systemd &&
printf '[Resolve]\\nFallbackDNS=\\nLLMNR=no\\nMulticastDNS=no\\n' >/etc/systemd/resolved.conf || exit
SYSTEMD_LOG_LEVEL=warning /run/resolved & echo started; read end; kill $!; wait`;

test('a sandbox resolves names through the stub of systemd-resolved, over UDP and TCP', async ({ skip }) => {
  skip(!isAllowed, 'it needs root and nftables');
  skip(!existsSync(RESOLVED), 'set BATON_TEST_RESOLVED to the path of systemd-resolved');
  const machine = new Machine();
  onTestFinished(() => machine.close());
  await machine.start();
  await machine.launch(machine.host, ['unshare', '--mount', 'sh', '-c', SERVE]);
  const sandbox = await machine.sandbox('nameserver 127.0.0.53\noptions edns0 trust-ad\n');
  for (const options of ['', 'use-vc'])
    await expect
      .poll(() => shell(sandbox, `RES_OPTIONS=${options} getent -s dns ahostsv4 database.test`), {
        timeout: 20_000,
      })
      .toContain(ADDRESS);
});
