/**
 * UPGRADE(0.11): the adapter's code is that of 0.11, but its bundle has the whole table of limits, which has
 * changed. With the table of 0.11, an unchanged site, Lambda handler or Worker keeps its artifact and gets no
 * new revision. When the adapter's code next changes, delete this file and the table, and let the adapter
 * import only its own limit.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../lib/assert.ts';

const TABLE = /^var limits = \{\n[^]*?^\};\n/m;

export function withEarlierLimits(root: string, adapter: string): string {
  const earlier = readFileSync(join(root, 'src/bin/adapter-limits.txt'), 'utf8');
  const present = TABLE.exec(adapter)?.[0] ?? '';
  for (const [, name] of adapter.matchAll(/\blimits\.(?!js\b)(\w+)/g)) {
    const line = new RegExp(`^  ${name}: .*`, 'm');
    assert(
      line.exec(earlier)?.[0] === line.exec(present)?.[0],
      `the adapter needs the present limit ${name}`,
    );
  }
  return adapter.replace(TABLE, () => earlier);
}
