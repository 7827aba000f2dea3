/** Selecting the files of an artifact takes time in proportion to their number. */
import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { project } from './served.ts';

/**
 * Creates a checkout with `count` folders or modules of each sort that the selection compares with others.
 */
function checkout(count: number): string {
  const numbers = Array.from({ length: count }, (_, i) => i);
  const files = numbers.flatMap((i) => [
    [`uploads/${i}/photo.jpg`, 'a'],
    [`exports/${i}/rows.csv`, 'a'],
    [`secrets/token-${i}`, 'a'.repeat(i + 1)],
    [`dist/${i}.txt`, ''],
    [`src/${i}/notes.tmp`, ''],
    [`src/${i}/settings.json`, '{}'],
    [`src/${i}/client.gen.js`, ''],
    [`src/${i}/a.config.js`, 'require("./client.gen"); read("./settings.json")'],
    [`src/${i}/index.js`, 'require("./a.config")'],
  ]);
  const cwd = project({
    ...(Object.fromEntries(files) as object),
    '.gitignore': 'uploads/\nexports/*\ndist\n*.tmp\n*.gen.js',
    '.env': 'A=1',
    'server.js': '',
  });
  for (const i of numbers) symlinkSync('index.js', join(cwd, `src/${i}/link`));
  execFileSync('git', ['init', '-q'], { cwd });
  execFileSync('git', ['add', 'src', 'server.js'], { cwd });
  return cwd;
}

it('ten times the folders and modules take at most eleven times the work', { timeout: 60_000 }, () => {
  const program = join(import.meta.dirname, 'selection-work.ts');
  // The first run loads modules, and the second has the work that does not depend on the files.
  const output = execFileSync(process.execPath, [program, ...[1, 1, 21, 201].map(checkout)], {
    encoding: 'utf8',
  });
  const [, fixed = 0, few = 0, many = 0] = JSON.parse(output) as number[];
  expect((many - fixed) / (few - fixed)).toBeGreaterThan(5);
  expect((many - fixed) / (few - fixed)).toBeLessThan(11);
});
