/**
 * A body that is far larger than any process' memory is sent and echoed at the same time. The echo must have
 * the same length, and no process may buffer it.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import type { DataPlaneUrls } from '../../cluster/testbed/testbed.ts';
import type { Play } from '../play.ts';
import { sandboxesOf } from '../views.ts';
import { Memory } from './memory.ts';

const MEBIBYTE = 1 << 20;
const BODY_MIB = 512;
const CHUNK = Buffer.alloc(MEBIBYTE / 4, 'x');

const MIRROR = `export default { fetch: (request) => new Response(request.body) };\n`;

/** Sends bodies through one data plane after the other, to a function that echoes them. */
export async function passLargeBody(play: Play, n: number): Promise<void> {
  const { stage } = play;
  const dataPlane = stage.dataPlaneInTurn(n);
  const name = `mirror-${n + 1}`;
  const file = join(stage.directory, 'mirror.mjs');
  writeFileSync(file, MIRROR);
  await stage.baton('deploy', file, '--name', name, '--min', '1', '--max', '1');
  await play.fault('large-body', dataPlane.id, async () => {
    const memory = new Memory([stage.pid(dataPlane.id) ?? 0, ...sandboxesOf(play.observer, name)]);
    const beganMs = performance.now();
    const received = await mirror(dataPlane, name, stage.signal).finally(() => memory.stop());
    if (received !== BODY_MIB * MEBIBYTE)
      throw new Error(`only ${received} bytes of ${BODY_MIB} MiB were echoed`);
    memory.demandFlat();
    const seconds = (performance.now() - beganMs) / 1_000;
    return `${BODY_MIB} MiB echoed in ${seconds.toFixed(1)} s; no process grew by more than ${memory.grownMiB} MiB`;
  });
  await stage.baton('delete', name);
}

/** @returns how many bytes came back */
async function mirror({ url }: DataPlaneUrls, name: string, signal: AbortSignal): Promise<number> {
  const call = request(`${url}/function/${name}`, { method: 'POST', agent: false, signal });
  // An error here is seen by the length of the echo.
  call.on('error', () => undefined);
  const answered = once(call, 'response') as Promise<[IncomingMessage]>;
  const counted = answered.then(async ([response]) => {
    let received = 0;
    for await (const chunk of response) received += (chunk as Buffer).length;
    if (response.statusCode !== 200) throw new Error(`answered ${response.statusCode}`);
    return received;
  });
  const sent = send(call);
  return (await Promise.all([counted, sent]))[0];
}

async function send(call: ReturnType<typeof request>): Promise<void> {
  for (let left = BODY_MIB * MEBIBYTE; left > 0; left -= CHUNK.length)
    if (!call.write(CHUNK)) await once(call, 'drain');
  call.end();
}
