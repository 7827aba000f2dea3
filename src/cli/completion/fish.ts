import { KIND_ALIASES } from '../commands/inspect/kinds.ts';
import {
  allCommands,
  wordOf,
  WORDS,
  type CommandModel,
  type Model,
  type OptionModel,
  type Values,
} from './model.ts';

export function fishScript(model: Model): string {
  return `# fish completion for baton. Load it now: baton completion fish | source
# Install it: baton completion fish > ~/.config/fish/completions/baton.fish

# The words before the one that is typed, without options and their values.
function __baton_typed
    set -l skip 0
    for word in (commandline -opc)[2..-1]
        if test $skip -eq 1
            set skip 0
        else if contains -- $word ${alwaysValued(model).map(quoted).join(' ')}
            set skip 1
        else if not string match -q -- '-*' $word
            echo $word
        end
    end
end

# Succeeds where no command was typed yet.
function __baton_begins
    test (count (__baton_typed)) -eq 0
end

# Succeeds where this command was typed, and so many words after it where a number is given.
function __baton_at
    set -l typed (__baton_typed)
    set -l depth (count (string split ' ' -- $argv[1]))
    test "$typed[1..$depth]" = $argv[1]; or return 1
    set -q argv[2]; or return 0
    test (count $typed) -eq (math $argv[2] + $depth)
end

function __baton_names
    set -l words (commandline -opc)
    set -l flags
    for i in (seq (count $words))
        if contains -- $words[$i] --dir --context --server --token --certs
            set -a flags $words[$i] $words[(math $i + 1)]
        end
    end
    $words[1] complete-names $argv[1] $flags 2>/dev/null </dev/null
end

function __baton_of_kind
    switch (__baton_typed)[2]
${kindCases()}
    end
end

complete -c baton -f
${model.options.map((option) => optionLine('__baton_begins', option)).join('\n')}
${model.commands.map((command) => commandLines(command, '__baton_begins')).join('\n')}
`;
}

/** Options that take a value in every command: the word after them is not an argument. */
function alwaysValued(model: Model): readonly string[] {
  const options = [model.options, ...allCommands(model.commands).map((command) => command.options)].flat();
  const bare = new Set(options.flatMap(({ names, value }) => (value === undefined ? names : [])));
  return [...new Set(options.flatMap(({ names }) => names))].filter((name) => !bare.has(name));
}

function kindCases(): string {
  return Object.entries(KIND_ALIASES)
    .map(([alias, kind]) => `        case ${alias}\n            __baton_names ${kind}`)
    .join('\n');
}

/** @param offeredIf the condition under which its name is offered */
function commandLines(command: CommandModel, offeredIf: string): string {
  const { name, description, options, positions, repeats, subcommands } = command;
  const typed = `__baton_at "${name}"`;
  return [
    `complete -c baton -n ${quoted(offeredIf)} -a ${wordOf(command)} -d ${quoted(description)}`,
    ...options.map((option) => optionLine(subcommands.length > 0 ? `${typed} 0` : typed, option)),
    ...positions.flatMap((values, i) => {
      const at = repeats && i === positions.length - 1 ? typed : `${typed} ${i}`;
      const offered = offer(values);
      return offered === '' ? [] : [`complete -c baton -n ${quoted(at)} ${offered}`];
    }),
    ...subcommands.map((one) => commandLines(one, `${typed} 0`)),
  ].join('\n');
}

function optionLine(condition: string, { names, description, value }: OptionModel): string {
  const flags = names.map((name) => (name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`));
  const values = value === undefined ? '' : value === 'files' ? ' -r -F' : ` -x ${offer(value)}`;
  return `complete -c baton -n ${quoted(condition)} ${flags.join(' ')} -d ${quoted(description)}${values}`.trimEnd();
}

/** Empty: there is no completion. */
function offer(values: Values): string {
  const words = WORDS[values];
  switch (values) {
    case 'anything':
      return '';
    case 'files':
      return '-F';
    case 'directories':
      return `-a '(__fish_complete_directories)'`;
    case 'of-kind':
      return `-a '(__baton_of_kind)'`;
    case 'kinds-or-functions':
      return `-a ${quoted(`${(WORDS.kinds ?? []).join(' ')} (__baton_names functions)`)}`;
    case 'event-kinds':
      return `-a ${quoted(`(__fish_complete_list , 'printf %s\\\\n ${(words ?? []).join(' ')}')`)}`;
    default:
      return words === undefined ? `-a '(__baton_names ${values})'` : `-a ${quoted(words.join(' '))}`;
  }
}

/** Fish has two escapes in single quotes. */
function quoted(text: string): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
}
