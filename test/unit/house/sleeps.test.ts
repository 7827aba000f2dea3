/** The product has one sleep, in src/lib/waiting.ts. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** They run inside sandboxes, without the system clock. */
const EXEMPT = /^src\/(runtime\/|sandbox\/jail\/network\/trial\.ts)/;

const SLEEPS = [
  /import (\{[^}]*\b(setTimeout|scheduler)\b[^}]*\}|[^{;]*) from '(node:)?timers\/promises'/,
  /new Promise(<[^(]*>)?\(\s*\(?(\w+)\)? =>[\s{(]*(void |\w+ = )?(setTimeout\((\(\) => )?|[\w.#]+\.after\([^;]*?)\2\b/,
];

const hasSleep = (text: string): boolean => SLEEPS.some((pattern) => pattern.test(text));

test('no other file in src or cluster defines or imports a sleep', () => {
  const paths = ['src', 'cluster']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((path) =>
        join(folder, path),
      ),
    )
    .filter((path) => path.endsWith('.ts') && !EXEMPT.test(path));
  expect(paths).toContain('src/lib/waiting.ts');
  const others = paths.filter((path) => hasSleep(readFileSync(join(root, path), 'utf8')));
  expect(others, 'use sleep, within or until of src/lib/waiting.ts').toEqual([]);
});

test.each([
  "import { setImmediate as turn, setTimeout as delay } from 'node:timers/promises';",
  "import timers from 'node:timers/promises';",
  'await new Promise((done) => setTimeout(done, 100));',
  'await new Promise<void>((resolve) => {\n  setTimeout(() => resolve(), ms);\n});',
  'const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, ms)));',
  'await new Promise<void>((resolve) => void this.#clock.after(endMs - clock.now(), resolve));',
])('the check finds %j', (planted) => {
  expect(hasSleep(planted)).toBe(true);
});
