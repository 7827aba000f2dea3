/** Small packages and projects, for the tests of installations. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Folder } from '../cli/folder.ts';

export type Files = Readonly<Record<string, string | Uint8Array>>;

export function within(directory: string, files: Files): Files {
  return Object.fromEntries(
    Object.entries(files).map(([path, content]) => [`${directory}/${path}`, content]),
  );
}

/** The files of a Python package of one module, as a wheel or an environment has them. */
export function distribution(name: string, version: string, code = '', tag = 'py3-none-any'): Files {
  const info = within(`${name}-${version}.dist-info`, {
    METADATA: `Metadata-Version: 2.1\nName: ${name}\nVersion: ${version}\n`,
    WHEEL: `Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: ${tag}\n`,
    RECORD: '',
  });
  const files = { [`${name}.py`]: code, ...info };
  const record = Object.keys(files).map((path) => `${path},,\n`);
  return { ...files, [`${name}-${version}.dist-info/RECORD`]: record.join('') };
}

/** @returns the path of the wheel */
export function writeWheel(
  directory: string,
  name: string,
  version: string,
  code: string,
  tag = 'py3-none-any',
): string {
  const content = new Folder();
  content.write(distribution(name, version, code, tag));
  mkdirSync(directory, { recursive: true });
  const wheel = join(directory, `${name}-${version}-${tag}.whl`);
  execFileSync('python3', ['-m', 'zipfile', '-c', wheel, `${name}.py`, `${name}-${version}.dist-info`], {
    cwd: content.path,
  });
  content.remove();
  return wheel;
}

/** @param text an expression for the body of each response */
export function pythonServer(imports: string, text: string): string {
  return `import os, ${imports}
from wsgiref.simple_server import make_server
def application(environ, start):
    start("200 OK", [])
    return [(${text}).encode()]
make_server(os.environ["HOST"], int(os.environ["PORT"]), application).serve_forever()`;
}
