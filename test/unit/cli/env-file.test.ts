/** Files of environment variables as people write them. */
import { tmpdir } from 'node:os';
import { describe, expect, it } from 'vitest';
import { parseVariables } from '../../../src/cli/files/env-file.ts';
import { changesOf } from '../../../src/cli/deploy/project/settings.ts';

describe('a file of variables', () => {
  it.each([
    ['A=b', 'b'],
    ['export A=b', 'b'],
    ['  A = b  ', 'b'],
    ['# comment\n\nA=b # comment', 'b'],
    ['A=#fff', '#fff'],
    ['A=pass#word', 'pass#word'],
    ['A= # comment', ''],
    ['A=', ''],
    ['A=b=c', 'b=c'],
    ["A=it's", "it's"],
    ['A="x # y" # comment', 'x # y'],
    ["A='x # y'", 'x # y'],
    ["A='it'\\''s '\\'''", "it's '"],
    ["A='C:\\'", 'C:\\'],
    ['A=`say "hi"`', 'say "hi"'],
    ['A="say \\"hi\\""', 'say "hi"'],
    ['A="two\\nlines"', 'two\nlines'],
    ['A="C:\\temp\\\\new"', 'C:\\temp\\new'],
    ["A='as\\n it is'", 'as\\n it is'],
    ['A="{\n  \\"json\\": 1\n}"\n', '{\n  "json": 1\n}'],
    ['A=$HOME', '$HOME'],
    ['A=first\nA=last', 'last'],
    ['\u00a0export\u00a0A\u00a0=\u00a0b\u00a0', 'b'],
  ])('%j has the value %j', (text, value) => {
    expect(parseVariables(text, '.env')).toEqual({ A: value });
  });

  it.each([
    ['A=1\nB: 2', '.env, line 2: not a variable'],
    ['A', '.env, line 1: not a variable'],
    ['A="b', '.env, line 1: the value of A has invalid quoting'],
    ['A=«b»', '.env, line 1: the value of A has invalid quoting'],
    ['A=b\u200b', '.env, line 1: the value of A has an invisible character (U+200B)'],
    ['A=b\u2028B=c', '.env, line 1: the value of A has an invisible character (U+2028)'],
    ['\u200bA=b', '.env, line 1: an invisible character (U+200B)'],
    ['A=b\n\u001a', '.env, line 2: an invisible character (U+001A)'],
    ['A="1\n2"\nB="x"y', '.env, line 3: the value of B has invalid quoting'],
  ])('%j is refused with its line', (text, message) => {
    expect(() => parseVariables(text, '.env')).toThrow(message);
  });
});

it('a flag takes regular files only: Node has emptied a pipe before', () => {
  expect(() => changesOf({ envFile: [tmpdir()] })).toThrow(`--env-file: ${tmpdir()} is not a regular file`);
  expect(() => changesOf({ envFile: ['nowhere'] })).toThrow('cannot read nowhere');
});
