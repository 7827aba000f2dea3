/** Finds the command in the arguments of `baton`, before the code that parses them is loaded. */

/** The global flags of src/cli/root.ts, without those for the help and the version. */
export const FLAGS_WITH_VALUE: readonly string[] = [
  '--dir',
  '--context',
  '--server',
  '--token',
  '--certs',
  '--output',
  '-o',
];
export const SWITCHES: readonly string[] = ['--dev', '--json'];

/** Returns the first argument after the leading global flags: a command, or a flag such as `--version`. */
export function commandWord(argv: readonly string[]): string | undefined {
  for (let at = 0; at < argv.length; at++) {
    const word = argv[at] ?? '';
    if (FLAGS_WITH_VALUE.includes(word)) at++;
    else if (!SWITCHES.includes(word) && !FLAGS_WITH_VALUE.some((flag) => word.startsWith(`${flag}=`)))
      return word;
  }
  return undefined;
}
