/** Parses the arguments with which pnpm, Yarn and Bun run a script or an installed program. */

export interface Invocation {
  /**
   * `run`: a script, or else a program. `exec`: a program. `dlx`: a program that may have to be downloaded.
   */
  readonly verb: 'run' | 'exec' | 'dlx';
  /** Of the script or the program. */
  readonly name: string;
  readonly args: readonly string[];
  /** From the working directory. */
  readonly directory: string;
  /** Select members of the workspace. Empty: the nearest package is meant. */
  readonly filters: readonly string[];
  readonly isAtRoot: boolean;
  readonly isOptional: boolean;
  readonly isParallel: boolean;
}

type Options = Omit<Invocation, 'name' | 'args'>;

/** They change only the output, or concern installations. */
const IGNORED = new Set(
  `-s --silent -b --bun --stream --aggregate-output --sequential --color --no-color --non-interactive --offline --no-install -v --verbose -i --interlaced -t --topological --topological-dev`.split(
    ' ',
  ),
);
const IGNORED_WITH_VALUE = new Set(['--reporter', '--loglevel', '--elide-lines', '--workspace-concurrency']);
const VERBS: Readonly<Record<string, Invocation['verb']>> = {
  run: 'run',
  'run-script': 'run',
  exec: 'exec',
  dlx: 'dlx',
  x: 'dlx',
};

/** @returns undefined if the arguments have an unknown option, or name nothing to run */
export function parseInvocation(manager: string, given: readonly string[]): Invocation | undefined {
  const words = [...given];
  let options: Options | undefined = {
    verb: 'run',
    directory: '.',
    filters: [],
    isAtRoot: false,
    isOptional: false,
    isParallel: false,
  };
  let hasVerb = false;
  for (let word = words.shift(); word !== undefined && options !== undefined; word = words.shift()) {
    const verb: Invocation['verb'] | undefined =
      hasVerb || !Object.hasOwn(VERBS, word) ? undefined : VERBS[word];
    if (word.startsWith('-')) options = withOption(options, word, words);
    else if (verb !== undefined) options = { ...options, verb };
    else if (!hasVerb && manager === 'yarn' && word === 'workspace')
      options = { ...options, filters: words.splice(0, 1) };
    else if (!hasVerb && manager === 'yarn' && word === 'workspaces') {
      if (words[0] === 'foreach') words.shift();
      options = { ...options, filters: ['*'] };
    } else return { ...options, name: word, args: words };
    hasVerb ||= verb !== undefined;
  }
  return undefined;
}

/** @param rest loses the option's value */
function withOption(options: Options, word: string, rest: string[]): Options | undefined {
  const [, flag = word, attached] = /^(--[\w-]+)=(.*)$/s.exec(word) ?? [];
  const value = (): string => attached ?? rest.shift() ?? '';
  const others = options.filters.filter((one) => one !== '*');
  switch (flag) {
    case '-C':
    case '--dir':
    case '--prefix':
    case '--cwd':
      return { ...options, directory: value() };
    case '-F':
    case '--filter':
    case '--include':
      return { ...options, filters: [...others, value()] };
    case '--exclude':
      return { ...options, filters: [...others, `!${value()}`] };
    case '-r':
    case '--recursive':
    case '-A':
    case '--all':
    case '--workspaces':
      return others.length > 0 ? options : { ...options, filters: ['*'] };
    case '-p':
    case '--parallel':
      return { ...options, isParallel: true, filters: others.length > 0 ? others : ['*'] };
    case '-w':
    case '--workspace-root':
    case '-T':
    case '--top-level':
      return { ...options, isAtRoot: true };
    case '--if-present':
      return { ...options, isOptional: true };
  }
  if (IGNORED_WITH_VALUE.has(flag)) value();
  else if (/^-[A-Za-z]{2,}$/.test(flag))
    return flag
      .slice(1)
      .split('')
      .reduce<Options | undefined>((so, letter) => so && withOption(so, `-${letter}`, rest), options);
  else if (flag !== '--' && !IGNORED.has(flag)) return undefined;
  return options;
}
