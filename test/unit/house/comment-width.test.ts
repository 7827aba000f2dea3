/** The check of the comments' width, which `npm run verify` runs. */
import { expect, it } from 'vitest';
import { wideComments } from '../../comments/width.ts';

const linesOf = (...lines: string[]): number[] => wideComments('a.ts', lines.join('\n'), 20);

it('finds a wide line of each kind of comment', () => {
  expect(linesOf('// one line that is too wide', 'const a = 1;')).toEqual([1]);
  expect(linesOf('/**', ' * fits', ' * a line that is too wide', ' */')).toEqual([3]);
  expect(linesOf('', 'const a = 1; // trailing')).toEqual([2]);
});

it('counts characters, and permits exactly the width', () => {
  expect(linesOf(`// ${'→'.repeat(17)}`, `// ${'𝑥'.repeat(17)}`, `// ${'x'.repeat(18)}`)).toEqual([3]);
});

it('leaves wide code alone, even if its text looks like a comment', () => {
  expect(
    linesOf("const url = 'http://example.test/a';", 'const t = `', '// text in a template', '`;'),
  ).toEqual([]);
});
