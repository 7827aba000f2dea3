/**
 * Functions that return their pid and a value of each source of random numbers. They use each source while
 * they load, which fills its cache, so they need {@link CLONE}'s second key.
 */
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import type { SandboxSpec } from '../../src/core/model/function.ts';
import { callOnce, hasPython, program, type Bench } from '../integration/drivers/harness.ts';

type Files = Readonly<Record<string, string>>;

const AT_ONCE = 4;

export const CLONE: Partial<SandboxSpec> = { clone: true, allowSharedRandomness: true };
export const CLONED_PYTHON: Partial<SandboxSpec> = { ...program('python3', 'main.py'), ...CLONE };

export const RANDOM_MODULE: Files = {
  'main.mjs': `
import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { runInNewContext } from 'node:vm';
const { random } = Math;
const sample = () => [
  process.pid, random(), runInNewContext('Math.random()'), randomUUID(), crypto.randomUUID(), randomInt(2 ** 47),
  randomBytes(8).toString('hex'), crypto.getRandomValues(new Uint32Array(2)).join('-'),
].join(' ');
sample();
export default sample;`,
};

export const RANDOM_PYTHON: Files = {
  'main.py': `
import os, random, secrets, ssl, uuid
from wsgiref.simple_server import make_server
own = random.Random()
def sample():
    return [os.getpid(), random.random(), own.random(), uuid.uuid4(), secrets.token_hex(8), ssl.RAND_bytes(8).hex()]
def app(environ, start_response):
    start_response("200 OK", [])
    return [" ".join(map(str, sample())).encode()]
sample()
make_server("0.0.0.0", int(os.environ["PORT"]), app).serve_forever()
`,
};

/** Both servers return the calls of their hooks. After `/fail`, `before_freeze` fails. */
export const HOOKED_PYTHON: Files = {
  'views.py': 'def after_resume(request): "An ordinary function with the name of a hook."',
  'main.py': `
import os, signal, sqlite3, tempfile, threading, views
from wsgiref.simple_server import make_server
# Only the thread that has opened it may use it.
own = sqlite3.connect(":memory:")
scratch = tempfile.TemporaryDirectory()
events, paths = [], []
def before_freeze():
    own.execute("select 1")
    assert "/fail" not in paths, "on request"
    events.append("frozen")
async def after_resume():
    events.append("resumed")
def app(environ, start_response):
    os.listdir(scratch.name)
    paths.append(environ["PATH_INFO"])
    start_response("200 OK", [])
    return [" ".join(events).encode()]
# Not sys.exit(): wsgiref catches SystemExit while it finishes a request, and goes on serving.
signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
server = make_server("0.0.0.0", int(os.environ["PORT"]), app)
server.serve_forever(0.05)
`,
  'loop.py': `
import asyncio, os
events, heads = [], []
async def before_freeze():
    assert asyncio.get_running_loop() is loop
    await asyncio.sleep(0.01)
    assert not any(b"/fail" in head for head in heads), "on request"
    events.append("frozen")
def after_resume():
    events.append("resumed")
async def respond(reader, writer):
    heads.append(await reader.read(4096))
    writer.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + " ".join(events).encode())
    writer.close()
loop = asyncio.new_event_loop()
server = loop.run_until_complete(asyncio.start_server(respond, "0.0.0.0", int(os.environ["PORT"])))
loop.run_forever()
`,
};

export const LANGUAGES: readonly { language: string; files: Files; spec: Partial<SandboxSpec> }[] = [
  { language: 'JavaScript', files: RANDOM_MODULE, spec: CLONE },
  ...(hasPython() ? [{ language: 'Python', files: RANDOM_PYTHON, spec: CLONED_PYTHON }] : []),
];

/** Starts, calls and kills that many clones. @returns all their values */
export async function valuesOf(
  bench: Bench,
  files: Files,
  spec: Partial<SandboxSpec>,
  clones: number,
): Promise<readonly string[]> {
  const values: string[] = [];
  await concurrently([...Array(clones).keys()], AT_ONCE, async () => {
    const { id, address, template, notCloned } = await bench.start(files, spec);
    if (template === undefined) throw new Error(`${id} is no clone: ${notCloned}`);
    const { status, body } = await callOnce(address);
    if (status !== 200) throw new Error(`${id} answered ${status}`);
    values.push(...body.split(' '));
    bench.driver.kill(id);
  });
  return values;
}
