/** Linux' table of sockets, as proc(5) describes it. */
import { createServer, type AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import {
  isLoopback,
  listensOnLoopbackAlone,
  parseListeners,
} from '../../../src/sandbox/process/inspection/listeners.ts';

test('those that listen, with their addresses as people write them', () => {
  const rest = '00000000:00000000 00:00000000 00000000  1000        0';
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:0BB8 00000000:0000 0A ${rest} 77 1 0
   1: 0100007F:0BB8 0100007F:D431 01 ${rest} 78 1 0
   2: 00000000000000000000000001000000:1F90 00000000000000000000000000000000:0000 0A ${rest} 79 1 0
   3: 0000000000000000FFFF00000100007F:1F91 00000000000000000000000000000000:0000 0A ${rest} 80 1 0
`;
  const listeners = parseListeners(table);
  expect(listeners).toEqual([
    { host: '127.0.0.1', port: 3000, inode: '77' },
    { host: '[::1]', port: 8080, inode: '79' },
    { host: '[::ffff:7f00:1]', port: 8081, inode: '80' },
  ]);
  expect(listeners.map(({ host }) => isLoopback(host))).toEqual([true, true, true]);
});

test.runIf(process.platform === 'linux')('a server of this process is found', async () => {
  const server = createServer();
  await new Promise<void>((ready) => server.listen(0, '127.0.0.1', ready));
  onTestFinished(() => void server.close());
  expect(listensOnLoopbackAlone((server.address() as AddressInfo).port)).toBe(true);
});
