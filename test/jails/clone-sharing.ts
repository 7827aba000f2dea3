/** Functions whose clones would share files or random values. */
import type { SandboxSpec } from '../../src/core/model/function.ts';
import { hasPython } from '../integration/drivers/harness.ts';
import { CLONE, CLONED_PYTHON } from './clones.ts';

interface Sample {
  readonly language: string;
  readonly files: Readonly<Record<string, string>>;
  readonly spec: Partial<SandboxSpec>;
}

const JAVASCRIPT = { language: 'JavaScript', spec: CLONE };
const PYTHON = { language: 'Python', spec: CLONED_PYTHON };

const available = <T extends Sample>(...samples: readonly T[]): readonly T[] =>
  samples.filter(({ language }) => language !== PYTHON.language || hasPython());

/** Follows code that defines `respond(word)`. */
const PYTHON_SERVER = `
import os
from wsgiref.simple_server import make_server
def app(environ, start_response):
    start_response("200 OK", [])
    return [str(respond(environ["PATH_INFO"][1:])).encode()]
make_server("0.0.0.0", int(os.environ["PORT"]), app).serve_forever()
`;

/**
 * A request appends the word of its path to four files of the load, one of them already open, and to a new
 * one. It returns their contents. `/fill` fills the scratch space.
 */
export const WRITERS: readonly Sample[] = available(
  {
    ...JAVASCRIPT,
    files: {
      'main.mjs': `
import { appendFileSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
const paths = ['/tmp/a', '/app/b', 'c', '/tmp/log'];
for (const path of paths) writeFileSync(path, 'load,');
const log = openSync('/tmp/log', 'a');
export default (request) => {
  const word = new URL(request.url).pathname.slice(1);
  if (word === 'fill') try { writeFileSync('/var/tmp/big', Buffer.alloc(5 << 20)); } catch { return 'full'; }
  for (const path of [...paths.slice(0, 3), '/dev/shm/new']) appendFileSync(path, word);
  writeSync(log, word);
  return [...paths, '/dev/shm/new'].map((path) => readFileSync(path)).join(' ');
};`,
    },
  },
  {
    ...PYTHON,
    files: {
      'main.py': `
import os
from pathlib import Path
paths = ["/dev/shm/a", "/app/b", "c", "log"]
for path in paths: Path(path).write_text("load,")
log = open("log", "ab", buffering=0)
folder = os.open("/tmp", os.O_RDONLY)
def respond(word):
    if word == "fill":
        try: Path("/tmp/big").write_bytes(bytes(5 << 20))
        except OSError: return "full"
    for path in paths[:3]:
        with open(path, "a") as file: file.write(word)
    log.write(word.encode())
    os.write(os.open("new", os.O_CREAT | os.O_APPEND | os.O_WRONLY, dir_fd=folder), word.encode())
    return " ".join(Path(path).read_text() for path in [*paths, "/tmp/new"])
${PYTHON_SERVER}`,
    },
  },
);

const JAVASCRIPT_DRAWS = [
  'Math.random()',
  'vm.runInNewContext("Math.random()")',
  'crypto.randomBytes(1)',
  'await util.promisify(crypto.randomFill)(Buffer.alloc(1))',
  'crypto.randomFillSync(Buffer.alloc(1))',
  'crypto.pseudoRandomBytes(1)',
  'crypto.randomInt(2)',
  '(await import("node:crypto")).randomUUID()',
  'crypto.getRandomValues(new Uint8Array(1))',
  'crypto.generateKeySync("aes", { length: 128 })',
  '(await util.promisify(crypto.generateKeyPair)("ed25519")).publicKey.type',
  'crypto.generatePrimeSync(16)',
  'crypto.createECDH("prime256v1").generateKeys()',
  'globalThis.crypto.randomUUID()',
  'globalThis.crypto.getRandomValues(new Uint8Array(1))',
  'await globalThis.crypto.subtle.generateKey({ name: "HMAC", hash: "SHA-256" }, true, ["sign"])',
  'fs.closeSync(fs.openSync("/dev/urandom"))',
  'await (await fs.promises.open("/dev/random")).close()',
  'fs.readFileSync("/proc/sys/kernel/random/uuid", "utf8")',
];

const PYTHON_DRAWS = [
  'os.urandom(1)',
  'os.getrandom(1)',
  'secrets.token_hex(1)',
  'secrets.choice("ab")',
  'random.random()',
  'random.randint(1, 2)',
  'random.Random().gauss(0, 1)',
  'uuid.uuid1()',
  'uuid.uuid4()',
  'ssl.RAND_bytes(1)',
  'open("/dev/urandom", "rb").close()',
  'os.close(os.open(b"/dev/random", os.O_RDONLY))',
];

const packageAt = (index: number): string => `p${String(index).padStart(2, '0')}`;
const JAVASCRIPT_PACKAGES = JAVASCRIPT_DRAWS.map((_, index) => packageAt(index));
const PYTHON_PACKAGES = PYTHON_DRAWS.map((_, index) => packageAt(index));

/**
 * Each package draws in another way. The function's own file draws too, and its callback does not excuse
 * that. Millions of draws do not delay the load.
 */
export const DRAWERS: readonly (Sample & { readonly shared: readonly string[] })[] = available(
  {
    ...JAVASCRIPT,
    shared: ['main.mjs', ...JAVASCRIPT_PACKAGES],
    files: {
      ...Object.fromEntries(
        JAVASCRIPT_DRAWS.map((draw, index) => [
          `node_modules/${packageAt(index)}/index.mjs`,
          `import crypto from 'node:crypto'; import fs from 'node:fs'; import util from 'node:util'; import vm from 'node:vm'; ${draw};`,
        ]),
      ),
      'main.mjs': `
import { startupSnapshot } from 'node:v8';
Math.random();
if (startupSnapshot.isBuildingSnapshot()) startupSnapshot.addDeserializeCallback(() => {});
for (const name of ${JSON.stringify(JAVASCRIPT_PACKAGES)}) await import(name + '/index.mjs');
for (let i = 0; i < 5e6; i++) Math.random();
export default () => '';`,
    },
  },
  {
    ...PYTHON,
    shared: ['main.py', 'native_uuid', ...PYTHON_PACKAGES],
    files: {
      'site-packages/native_uuid.py': '__file__ = "native_uuid.abi3.so"',
      ...Object.fromEntries(
        PYTHON_DRAWS.map((draw, index) => [
          `site-packages/${packageAt(index)}.py`,
          `import os, random, secrets, ssl, uuid\n${draw}`,
        ]),
      ),
      'main.py': `
import os, sys
sys.path.append("site-packages")
os.urandom(1)
os.register_at_fork(after_in_child=lambda: None)
import native_uuid, ${PYTHON_PACKAGES.join(', ')}
respond = str
${PYTHON_SERVER}`,
    },
  },
);

/**
 * They return a value that a package draws at its import, and again in its callback. Python's other draws are
 * harmless.
 */
export const RESETTERS: readonly Sample[] = available(
  {
    ...JAVASCRIPT,
    files: {
      'node_modules/ids/draw.mjs': 'export const draw = () => Math.random();',
      'node_modules/ids/index.mjs': `
import { startupSnapshot } from 'node:v8';
import { draw } from './draw.mjs';
export let prefix = draw();
if (startupSnapshot.isBuildingSnapshot()) {
  startupSnapshot.addSerializeCallback(() => (prefix = undefined));
  startupSnapshot.addDeserializeCallback(() => (prefix ??= draw()));
}`,
      'main.mjs': `import { prefix } from 'ids/index.mjs'; export default () => String(prefix);`,
    },
  },
  {
    ...PYTHON,
    files: {
      'site-packages/ids.py': `
import os, random
own = random.Random()
def reset():
    global prefix
    prefix = own.random()
reset()
os.register_at_fork(after_in_child=reset)
`,
      'main.py': `
import multiprocessing, random, sys, tempfile
sys.path.append("site-packages")
import ids
tempfile.mkdtemp()
random.Random(1).random()
def respond(_): return ids.prefix
${PYTHON_SERVER}`,
    },
  },
);
