/** The check before an order, on a machine of its own: private mounts, and a network with only loopback. */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const CHECK = new URL('../../dist/src/adapters/acme/host-check.js', import.meta.url).href;
const canRun = spawnSync('unshare', ['--mount', '--net', 'ip', 'link', 'set', 'lo', 'up']).status === 0;

/** Nothing listens on the stub's address. The name server behind it knows only `two.example.com`. */
const MACHINE = `ip link set lo up && mount -t tmpfs test /run && mkdir -p /run/systemd/resolve &&
echo '127.0.0.1 own.example.com' >/run/hosts && mount --bind /run/hosts /etc/hosts &&
echo 'nameserver 127.0.0.53' >/run/stub && mount --bind /run/stub /etc/resolv.conf &&
echo 'nameserver 127.0.0.2' >/run/systemd/resolve/resolv.conf && exec "$@"`;

const SCRIPT = `const dns = dgram.createSocket('udp4', (query, { address, port }) => {
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const hosts = question.includes('two') && question.at(-3) === 1 ? [1, 3] : [];
  const records = hosts.map((host) => 'c00c000100010000000000047f00000' + host).join('');
  const counts = Buffer.from('81800001000' + hosts.length + '00000000', 'hex');
  dns.send([query.subarray(0, 2), counts, question, Buffer.from(records, 'hex')], port, address);
}).bind(53, '127.0.0.2');
http.createServer(({ url }, response) => response.end(url.split('/').at(-1) + '.print')).listen(80, '127.0.0.1', async () => {
  const { checkHost } = await import('${CHECK}');
  const options = { resolver: '', thumbprint: 'print', listeners: [{ host: '127.0.0.1', port: 80 }] };
  console.log(JSON.stringify([await checkHost('own.example.com', options), await checkHost('two.example.com', options)]));
  process.exit();
});`;

it.runIf(canRun)('a name in /etc/hosts does not count, and an address that is down is named', async () => {
  const argv = ['--mount', '--net', 'sh', '-c', MACHINE, 'sh', process.execPath, '-e', SCRIPT];
  const { stdout } = await promisify(execFile)('unshare', argv);
  expect(JSON.parse(stdout)).toEqual([
    { problem: expect.stringContaining('own.example.com has no address') as string },
    { problem: '', warning: expect.stringContaining('127.0.0.3:80, which does not respond') as string },
  ]);
});
