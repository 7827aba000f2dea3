/** A sandbox that uses more memory than its function may, on a host where nothing else limits it. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { freeRange } from '../../fixtures/free-range.ts';
import { call, hasPython, isAlive, makeBench, program, type Bench } from './harness.ts';

const WAIT = { timeout: 20_000, interval: 20 };

let bench: Bench;
beforeAll(async () => {
  bench = await makeBench({ stemCells: 1, ports: await freeRange(50) });
  await bench.driver.prepare();
});
afterAll(() => bench.remove());

const GREEDY = {
  'main.mjs': `
const kept = [];
export default (request) => {
  if (request.method === 'POST') setInterval(() => kept.push(Buffer.alloc(20_000_000, 1)), 10);
  return 'served';
};`,
};

test('it ends, with the reason, and its neighbour does not', async () => {
  const spec = { memoryLimitMiB: 300 };
  const [greedy, modest] = [await bench.start(GREEDY, spec), await bench.start(GREEDY, spec)];
  await call(greedy.address, { method: 'POST' });
  await vi.waitFor(() => expect(bench.exitsOf(greedy.id)).toHaveLength(1), WAIT);
  expect(bench.exitsOf(greedy.id)[0]?.reason).toMatch(
    /^it used .* memory.* memoryLimitMiB is 300; raise it .*=600Mi, .* --concurrency$/,
  );
  expect(isAlive(greedy.pid)).toBe(false);
  expect((await call(modest.address)).body).toBe('served');
});

test('it is told so when it has not started yet', async () => {
  const hungry = { 'main.mjs': `const kept = Buffer.alloc(400_000_000, 1); await new Promise(() => kept);` };
  await expect(bench.begin(hungry, { memoryLimitMiB: 300 }).started).rejects.toMatchObject({
    code: 'trial-failed',
    message: expect.stringMatching(/memoryLimitMiB is 300/) as string,
  });
});

test.runIf(hasPython())(
  'what its processes share counts once, and what its children use counts',
  async () => {
    const server = (each: string): Record<string, string> => ({
      'main.py': `
import os
from http.server import HTTPServer, BaseHTTPRequestHandler
shared = b'x' * 60_000_000
called, calling = os.pipe()
for _ in range(4):
    if os.fork() == 0:
        os.setsid()
        os.read(called, 1)
        own = ${each}
        while True: os.pause() if hasattr(os, 'pause') else __import__('signal').pause()
class Handler(BaseHTTPRequestHandler):
    def do_GET(self): self.send_response(204); self.end_headers(); os.write(calling, b'1234')
HTTPServer((os.environ['HOST'], int(os.environ['PORT'])), Handler).serve_forever()
`,
    });
    const spec = { ...program('python3', 'main.py'), memoryLimitMiB: 200 };
    const sharing = await bench.start(server('None'), spec);
    const owning = await bench.start(server("b'y' * 60_000_000"), spec);
    for (const { address } of [sharing, owning]) await call(address);
    await vi.waitFor(() => expect(bench.exitsOf(owning.id)).toHaveLength(1), WAIT);
    expect((await call(sharing.address)).status).toBe(204);
  },
);
