/** A command loads only its own group of commands. */
import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { COMMAND_GROUPS } from '../../../src/cli/commands/index.ts';
import { makeProgram, type ProgramOptions } from '../../../src/cli/program.ts';
import { commandWord, FLAGS_WITH_VALUE, SWITCHES } from '../../../src/lib/command-word.ts';

const options: ProgramOptions = {
  terminal: { out: () => undefined, err: () => undefined, ask: undefined },
  version: '1',
  self: [],
  addProcessCommands: () => undefined,
};
const whole = await makeProgram(options);

const wordsOf = ({ commands }: Command): string[] =>
  commands.flatMap((one) => [one.name(), ...one.aliases()]);

it('each group lists exactly the commands that it adds', async () => {
  for (const [words] of COMMAND_GROUPS)
    for (const word of words) expect(wordsOf(await makeProgram(options, [word]))).toEqual(words);
});

it.each([[[]], [['--help', 'status']], [['help', 'status']], [['stauts']], [['completion', 'bash']]])(
  'the arguments %j get all commands',
  async (argv) => {
    expect(wordsOf(await makeProgram(options, argv))).toEqual(wordsOf(whole));
  },
);

it.each([
  ['--dir status deploy', 'deploy'],
  ['--dir=up --json -o yaml get status', 'get'],
  ['--dev --version', '--version'],
  ['--unknown status', '--unknown'],
  ['--token status', undefined],
])('the command of %s is %s', (line, word) => {
  expect(commandWord(line.split(' '))).toBe(word);
});

it('the search for the command knows all global flags', () => {
  const flags = (hasValue: boolean): string[] =>
    whole.options
      .filter(({ required, long }) => required === hasValue && long !== '--version')
      .flatMap(({ long, short }) => [long, short].filter((flag) => flag !== undefined));
  expect([flags(true), flags(false)]).toEqual([FLAGS_WITH_VALUE, SWITCHES]);
});
