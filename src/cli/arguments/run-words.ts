/** The words of `baton run`: which of them belong to the command, and how it is started. */
import type { Command } from 'commander';
import { inShell } from '../../lib/text.ts';
import { usage } from './usage.ts';

const SHELL_SYNTAX = /[\s|&;<>$`]/;
const ASSIGNMENT = /^[A-Za-z_]\w*=/;

/** No words stay none: the cluster then opens a shell. */
export function commandOf(words: readonly string[]): readonly string[] {
  const [first = ''] = words;
  if (words.length === 1 && SHELL_SYNTAX.test(first)) return inShell(first);
  return ASSIGNMENT.test(first) ? ['env', ...words] : words;
}

/**
 * In `baton run shop ls -t`, the flag may be meant for either program. Commander would take it for baton's,
 * and run the command without it.
 * @throws BatonError `invalid-argument`
 */
export function refuseFlagsInCommand(program: Command, argv: readonly string[]): void {
  const run = program.commands.find((command) => command.name() === 'run');
  const withValue = [...program.options, ...(run?.options ?? [])].filter(({ required }) => required);
  const isValue = (i: number): boolean =>
    i > 0 && withValue.some(({ short, long }) => [short, long].includes(argv[i - 1]));
  const operands: string[] = [];
  for (const [i, word] of argv.entries()) {
    const [command, name, first] = operands;
    if (word === '--' && first === undefined) return;
    if (isValue(i)) continue;
    if (!/^-./.test(word)) operands.push(word);
    else if (command === 'run' && first !== undefined)
      throw usage(
        word,
        `may be a flag of baton or of ${first}`,
        `write baton’s flags before --, and the command after it: baton run ${name} -- ${first} …`,
      );
  }
}
