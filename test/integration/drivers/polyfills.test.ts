/** Real sandboxes whose function replaces Node's globals. */
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { freeRange } from '../../fixtures/free-range.ts';
import { REPLACEABLE, replacing, WITHOUT_GLOBALS } from '../../fixtures/polyfills.ts';
import { call, makeBench, type Bench } from './harness.ts';

let bench: Bench;
beforeAll(async () => {
  bench = await makeBench({ stemCells: 1, ports: await freeRange(10) });
  await bench.driver.prepare();
});
afterAll(() => bench.remove());

test.each(Object.entries(REPLACEABLE))(
  'a handler that replaces %s serves, logs, accepts a WebSocket and drains',
  async (_, names) => {
    const { id, address } = await bench.start({ 'main.mjs': replacing(names) + WITHOUT_GLOBALS });
    const post = async (path: string): Promise<string> =>
      (await call(address, { method: 'POST', path }, '{"a":"ä"}')).body;
    expect((await call(address)).body).toBe('größe');
    expect(await post('/json')).toBe('{"a":"ä"}');
    expect(await post('/stream')).toBe('{"a":"ä"}');
    expect((await call(address, { method: 'HEAD' })).status).toBe(200);
    expect((await call(address, { headers: { 'x-baton-tick': '2030-01-01T00:00:00Z' } })).status).toBe(204);
    expect((await call(address, { path: '/throw' })).headers['x-function-error']).toBe('RangeError');

    const socket = new WebSocket(`ws+${address}`);
    await once(socket, 'open');
    socket.send(Buffer.from('echo'));
    expect(String((await once(socket, 'message'))[0])).toBe('echo');

    bench.driver.drain(id, 20_000);
    expect((await once(socket, 'close'))[0]).toBe(1001);
    await expect.poll(() => bench.exitsOf(id)).toMatchObject([{ reason: 'drained' }]);
    expect(bench.textOf(id)).toEqual(expect.arrayContaining(['hi', 'RangeError: not that']));
    expect(bench.textOf(id).join('\n')).not.toContain('stub');
  },
);
