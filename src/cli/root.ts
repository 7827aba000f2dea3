/**
 * The command `baton` without any subcommand. Exit codes: 0 success, 1 the operation failed, 2 wrong usage.
 */
import { CommanderError, type Command } from 'commander';
import { isBatonError } from '../lib/errors.ts';
import { ExitStatus } from './terminal/exit-status.ts';
import { withDevFlag } from './connection/target.ts';
import { configureHelp, resolveHelp } from './help.ts';
import { refuseFlagsInCommand } from './arguments/run-words.ts';
import { renderError, type Terminal } from './terminal/terminal.ts';
import { usage } from './arguments/usage.ts';

export interface RootOptions {
  readonly terminal: Terminal;
  readonly version: string;
}

const EXAMPLES = `
Examples:
  baton dev examples/hello.ts            # run a function here, without a cluster
  baton up --detach                      # start a local cluster
  baton deploy examples/hello.ts         # deploy a function
  baton invoke hello '?name=you'         # call it
  baton status                           # check the health of the cluster
  baton down                             # stop the cluster

Run baton COMMAND --help for the arguments and flags of a command.
The manual (docs/) and examples/ are in baton’s directory: the checkout, or node_modules/baton.
`;

/** Adds the global flags and the help. Call it before commands are added. */
export function configured<Program extends Command>(
  program: Program,
  { terminal, version }: RootOptions,
): Program {
  configureHelp(program, terminal);
  return program
    .description('run functions on a highly available cluster')
    .optionsGroup('Connection:')
    .option(
      '--dir <dir>',
      'directory of a local cluster (default: BATON_DIR, or the nearest .baton in this or a parent directory)',
    )
    .option(
      '--context <name>',
      'a cluster that baton login saved (default: BATON_CONTEXT, or the default context)',
    )
    .option(
      '--server <host:port>',
      'gRPC address of a replica, for a remote cluster; repeatable (default: BATON_SERVER)',
      (server: string, earlier?: string[]) => [...(earlier ?? []), server],
    )
    .option('--dev', 'the cluster of the baton dev that runs in this project')
    .option('--token <token>', 'API token (default: BATON_TOKEN)')
    .option(
      '--certs <dir>',
      'directory with ca.crt, tls.crt and tls.key, for a cluster with TLS (default: BATON_CERTS)',
    )
    .optionsGroup('Output:')
    .option('-o, --output <format>', 'output format: table, wide, json or yaml (default: table)')
    .option('--json', 'same as -o json')
    .version(version, '-V, --version', 'show the version')
    .helpOption('-h, --help', 'show this help')
    .addHelpText('after', EXAMPLES)
    .showSuggestionAfterError(true)
    .exitOverride();
}

/**
 * Word processors and web pages turn the beginning of `--min` into a dash. It would be taken for an argument.
 */
function refuseDashes(argv: readonly string[]): void {
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
  const isDashed = (word: string, i: number): boolean =>
    /^[–—]-?[a-z]/.test(word) && argv[i - 1]?.startsWith('-') !== true;
  const name = argv
    .slice(0, end)
    .find(isDashed)
    ?.replace(/^[–—]-?/, '');
  if (name === undefined) return;
  const flag = `${name.length === 1 ? '-' : '--'}${name}`;
  throw usage(flag, 'written with a typographic dash', `write ${flag}`);
}

/** @returns the exit code */
export async function execute(
  program: Command,
  terminal: Terminal,
  argv: readonly string[],
): Promise<number> {
  try {
    refuseDashes(argv);
    refuseFlagsInCommand(program, argv);
    await program.parseAsync([...resolveHelp(program, argv)], { from: 'user' });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    if (error instanceof ExitStatus) return error.status;
    const text = renderError(error);
    terminal.err(program.opts()['dev'] === true ? withDevFlag(text) : text);
    const path = isBatonError(error, 'invalid-argument') ? error.fields['path'] : undefined;
    return typeof path === 'string' && /^(-|[A-Z]+$)/.test(path) ? 2 : 1;
  }
}
