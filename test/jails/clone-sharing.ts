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
 * A request appends the word of its path to four files of the load, one of them already open, and to a new one. It returns their contents.
 * `/fill` fills the scratch space.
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
