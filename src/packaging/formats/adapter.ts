/** Adds the adapter of `src/runtime/formats` to an artifact, with a module that configures it. That module is the function's entry. */
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { ADAPTER_DIRECTORY, type AdapterConfig } from '../../lib/formats.ts';
import type { Entry } from '../artifact/archive.ts';

let code: Promise<Buffer> | undefined;

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/**
 * @param entry the path of the new module in the artifact
 * @param module the path of the function's own module; undefined: it has none
 */
export async function adapterEntries(
  entry: string,
  config: AdapterConfig,
  module?: string,
): Promise<readonly Entry[]> {
  const url = `../${module?.split('/').map(encodeURIComponent).join('/')}`;
  const load = module === undefined ? '' : `, () => import(${JSON.stringify(url)})`;
  const main = [
    "import formats from './formats.cjs';",
    // A long list of files is parsed faster as JSON than as code.
    `const config = JSON.parse(${JSON.stringify(JSON.stringify(config))});`,
    `export default await formats.adapt(config, import.meta.dirname${load});`,
  ];
  return [
    { kind: 'directory', path: ADAPTER_DIRECTORY },
    { kind: 'text', path: `${ADAPTER_DIRECTORY}/formats.cjs`, text: await (code ??= adapterCode()) },
    { kind: 'text', path: entry, text: Buffer.from(`${main.join('\n')}\n`) },
  ];
}

/** The second path is for code that runs from its sources. */
export function pythonAdapter(name: 'lambda.py' | 'wsgi_server.py'): string {
  const prebuilt = at(`../../../processes/${name}`);
  return existsSync(prebuilt) ? prebuilt : at(`../../runtime/formats/${name}`);
}

/** Code that runs from its sources has no prebuilt file. */
async function adapterCode(): Promise<Buffer> {
  const prebuilt = at('../../../processes/formats.cjs');
  if (existsSync(prebuilt)) return readFileSync(prebuilt);
  const { outputFiles } = await build({
    entryPoints: [at('../../runtime/formats/formats.ts')],
    bundle: true,
    write: false,
    platform: 'node',
    format: 'cjs',
    target: 'node20',
  });
  return Buffer.concat(outputFiles.map(({ contents }) => contents));
}
