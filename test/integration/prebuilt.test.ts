/** The code that the build kept fits the V8 that starts the processes: what does not is compiled again, silently and slowly. */
import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { NODE_FLAGS } from '../../src/config/cluster.ts';

const prebuilt = new URL('../../dist/src/bin/prebuilt.js', import.meta.url).href;

it.each([
  ['a service', []],
  ['baton up', NODE_FLAGS],
])('as %s starts them', (_who, flags) => {
  const program = `import { readFileSync } from 'node:fs';
    import { codeFile, compiled, compileWhatIsLoaded } from '${prebuilt}';
    for (const name of ['command-line', 'control-plane', 'data-plane', 'worker']) {
      console.log(name, compiled(name, readFileSync(codeFile(name))).cachedDataRejected ? 'is compiled again' : 'fits');
      compileWhatIsLoaded();
    }`;
  const said = execFileSync(process.execPath, [...flags, '--input-type=module', '-e', program], {
    encoding: 'utf8',
  });
  expect(said).toBe('command-line fits\ncontrol-plane fits\ndata-plane fits\nworker fits\n');
});
