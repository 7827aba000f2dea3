/** `baton dev` as somebody uses it who writes a function: an edit, a mistake, Ctrl-C. */
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { DevProcess } from './dev-process.ts';
import { http, until } from './harness.ts';
import { largeTemporaryDirectory } from '../../src/os/temporary.ts';

/** Answers with what it imports, and below /generation with what it knows of its own. */
const NUMBERED = `import { word } from './helper.ts';
export default (request, env, ctx) =>
  request.url.endsWith('/generation') ? [env.BATON_GENERATION, ctx.generation] : word;`;

describe('baton dev', () => {
  const dir = mkdtempSync(join(largeTemporaryDirectory(), 'baton-dev-test-'));
  const [file, helper, scratch] = [join(dir, 'now.ts'), join(dir, 'helper.ts'), join(dir, 'scratch')];
  let dev: DevProcess;
  let url: string;
  const serves = async (text: string): Promise<boolean> => (await http(url)).body === text;

  beforeEach(async () => {
    mkdirSync(scratch, { recursive: true });
    writeFileSync(helper, `export const word: string = 'first';`);
    writeFileSync(file, NUMBERED);
    dev = new DevProcess([file], { env: { TMPDIR: scratch } });
    [url = ''] = await dev.urls(1);
  });
  afterEach(() => dev.stop());
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  it('serves one file, and again when it or what it imports changes', { timeout: 60_000 }, async () => {
    expect(await serves('first')).toBe(true);
    expect((await http(`${url}/generation`)).body).toBe('["1",1]');
    writeFileSync(helper, `export const word: string = 'second';`);
    await until('the change of what it imports', () => serves('second'));
    expect((await http(`${url}/generation`)).body).toBe('["2",2]');
    writeFileSync(file, `import { word } from './helper.ts';\nexport default () => word + ' third';`);
    await until('its own change', () => serves('second third'));
  });

  it('serves its API only with the token in the dashboard’s address', async () => {
    const [, origin, token] = /^dashboard: (\S+)\/dashboard\/#token=(\S+)$/m.exec(dev.errors) ?? [];
    expect((await http(`${origin}/v1/functions`)).status).toBe(401);
    const headers = { authorization: `Bearer ${token}` };
    expect((await http(`${origin}/v1/functions`, { headers })).status).toBe(200);
  });

  it('says in one line where it is broken, and what was there goes on serving', async () => {
    await dev.line('serving ');
    dev.errors = '';
    // A file that is written in place is empty for a moment, which is another mistake.
    writeFileSync(`${file}.new`, `export default () => {`);
    renameSync(`${file}.new`, file);
    await until('the line', () => dev.errors.includes('baton: '));
    expect(dev.errors.trimEnd().split('\n')).toEqual([
      expect.stringMatching(/^baton: .*now\.ts: Unexpected end of file \(now\.ts:1:\d+\)/),
    ]);
    expect(await serves('first')).toBe(true);
    dev.errors = '';
    writeFileSync(file, `throw new Error('at load');\nexport default () => 1;`);
    await until('its own error', () => dev.errors.includes('Error: at load'));
    expect(await serves('first')).toBe(true);
    writeFileSync(file, `export default () => 'mended';`);
    await until('the repair', () => serves('mended'));
  });

  it('ends the event streams of the version before, so that pages connect to the new one', async () => {
    const silent = `new Response(new ReadableStream({ start: (controller) => controller.enqueue(new Uint8Array(1)) }),
      { headers: { 'content-type': 'text/event-stream' } })`;
    writeFileSync(file, `export default ({ url }) => url.endsWith('/events') ? ${silent} : 'streaming';`);
    await until('the version that streams', () => serves('streaming'));
    const stream = await fetch(`${url}/events`);
    writeFileSync(file, `export default () => 'edited';`);
    expect([stream.status, await stream.text()]).toEqual([200, '\0']);
    expect(await serves('edited')).toBe(true);
  });

  it('leaves nothing behind when it is interrupted: no process, no file', { timeout: 60_000 }, async () => {
    writeFileSync(file, `export default () => 'edited';`);
    await until('the second version', () => serves('edited'));
    expect(processesNaming(scratch).length, 'itself, the bundler, runtimes').toBeGreaterThan(2);
    const exited = once(dev.child, 'exit');
    // As a terminal does it: everything in the foreground hears it.
    process.kill(-(dev.child.pid ?? 0), 'SIGINT');
    expect(await exited).toEqual([0, null]);
    await until('the end of its processes', () => processesNaming(scratch).length === 0);
    expect(readdirSync(scratch)).toEqual([]);
  });
});

/** Those that are told to use this directory: sandboxes are in process groups of their own. */
function processesNaming(directory: string): readonly string[] {
  return readdirSync('/proc').filter((pid) => {
    if (!/^\d+$/.test(pid) || Number(pid) === process.pid) return false;
    try {
      return ['environ', 'cmdline'].some((name) =>
        readFileSync(join('/proc', pid, name), 'utf8').includes(directory),
      );
    } catch {
      return false;
    }
  });
}
