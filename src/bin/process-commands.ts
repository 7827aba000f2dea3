/**
 * The commands that run a process of a cluster, or work on its files. The command line is passed in, because
 * it is loaded from a bundle.
 */
import type { Command } from 'commander';
import type { Terminal } from '../cli/terminal/terminal.ts';
import type { DevFlags } from '../dev/dev.ts';
import type * as CommandLine from './command-line.ts';
import { loadPrebuilt } from './prebuilt.ts';
import { addRoleCommands, CONFIG_FLAG } from './role-commands.ts';
import type * as Tools from './tools.ts';

const loadTools = (): Promise<typeof Tools> => loadPrebuilt('tools', () => import('./tools.ts'));

const DOCTOR_HELP = `
It tries a jail with its mounts and its network. The test of firewalls covers the default route, not single destinations or ports. Without tc \
and Linux 5.16, it misses rules that name an interface.

Jails need baton’s optional dependency koffi. If only that is missing, a root worker does not start, unless its isolation is none. Host ports \
need the kernel modules nft_socket and nft_dup_ipv4. Without them, they stay closed, and the worker logs a warning.
`;

/** The processes' code is only loaded when it is run, so that other commands start fast. */
export function addProcessCommands(
  program: Command,
  terminal: Terminal,
  commandLine: typeof CommandLine,
): void {
  const { addBuildOptions, addressRanges, addSettingOptions, sources, usage, wholeNumber } = commandLine;
  const dev = program
    .command('dev')
    .summary('run functions locally, and redeploy them when their files change')
    .description('run functions in one local process, and redeploy them when their files change')
    .argument(
      '[path]',
      'a module, a program or a directory (default: the nearest baton.yaml in this or a parent directory)',
    )
    .argument('[command...]', 'after --: the command that starts a program')
    .option(
      '--name <name>',
      'function name, or the function to select from baton.yaml (default: the base name of the path)',
    )
    .option('--port <n>', 'port of the data plane (default: any free port)', wholeNumber('--port'))
    .option('--inspect', 'give each Node function a port for a debugger, and lift the timeouts of requests')
    .option(
      '--inspect-port <n>',
      'as --inspect, with this port for the first function (default: 9229, or the next free one)',
      wholeNumber('--inspect-port'),
    )
    .option(
      '--trusted-proxy <address>',
      'trust X-Forwarded headers from this IP address or range; repeatable',
      addressRanges('--trusted-proxy'),
    )
    .option(
      '--source <name=url>',
      'a NATS server from which triggers may read; repeatable',
      sources('--source'),
    );
  addSettingOptions(addBuildOptions(dev))
    .option('--with-release', 'run the release command before each start')
    .addHelpText(
      'after',
      `
It reads .env and .env.local beside baton.yaml or the code, and no other file of the key envFile. They also have the values of the listed secrets. The key dev of baton.yaml names a framework's own development server. Other commands reach baton dev with --dev.

baton dev needs no NATS server, uses no jails, runs no images, and ignores traffic, tag and selector. The manual has the details: docs/functions/local.md.

Examples:
  baton dev examples/hello.ts
  baton dev ./server --env MODE=test -- ./serve --quiet
`,
    )
    .action(async (_path: string, _argv: string[], flags: DevFlags, command: Command) => {
      const { port = 0, inspectPort = 1 } = flags;
      if (port > 65_535)
        throw usage('--port', `${port} is not a port`, 'use a port up to 65535, or omit the flag');
      if (inspectPort < 1 || inspectPort > 65_535)
        throw usage('--inspect-port', `${inspectPort} is not a port`, 'use a port from 1 to 65535');
      const tools = await loadTools();
      const [{ runDev }, { startDevCluster }] = await Promise.all([tools.dev(), tools.devCluster()]);
      await runDev(command, flags, terminal, startDevCluster);
    });
  program
    .command('doctor')
    .description('check whether this host can isolate functions, and list missing packages')
    .option('--oci-runtime <program>', 'OCI runtime for jails: crun, runc, runsc or a path (default: crun)')
    .option('--sandbox-network <range>', 'the worker’s sandboxNetwork, if it has one (default: a free range)')
    .addHelpText('after', DOCTOR_HELP)
    .action(async (flags: { ociRuntime?: string; sandboxNetwork?: string }, command: Command) => {
      const { runDoctor } = await (await loadTools()).doctor();
      await runDoctor(
        command,
        { runtime: flags.ociRuntime ?? 'crun', sandboxNetwork: flags.sandboxNetwork },
        terminal,
      );
    });
  addRoleCommands(program, terminal, commandLine);
  program
    .command('sweep', { hidden: true })
    .description('remove the processes and cgroups that a killed worker has left')
    .argument('<directory>', 'the worker’s stateDir')
    .option('--jails', 'also switch off the forwarding for jails, unless another worker runs')
    .action(async (directory: string, { jails }: { jails?: boolean }) =>
      (await loadPrebuilt('sweep', () => import('./processes/sweep.ts'))).sweep(directory, jails === true),
    );
  program
    .command('bootstrap')
    .description('initialize the data directory of a replica in a new cluster')
    .requiredOption('--replica <id>', 'replica ID; must match the configuration file')
    .requiredOption(...CONFIG_FLAG)
    .action(async (flags: { replica: string; config: string }) => {
      const { bootstrap } = await (await loadTools()).offline();
      terminal.out(`${await bootstrap(flags.config, flags.replica)}\n`);
      terminal.err(
        'if a cluster of this name ran before, first stop its workers and data planes and empty their stateDir (docs/operate/repairs.md#all-replicas-lost-their-disks)\n',
      );
    });
  program
    .command('recover')
    .description('restore the vote of a stopped replica after the majority was lost permanently')
    .option('--force', 'confirm that registrations known only to the lost majority are lost')
    .option('--alone', 'remove all other replicas, so that this one is a majority')
    .requiredOption(...CONFIG_FLAG)
    .action(async (flags: { force?: boolean; alone?: boolean; config: string }) => {
      if (flags.force !== true)
        throw usage(
          '--force',
          'missing',
          'recovery may lose acknowledged registrations; read docs/operate/repairs.md#lost-data-of-replicas, then pass --force',
        );
      const { recover } = await (await loadTools()).offline();
      terminal.out(`${await recover(flags.config, flags.alone === true)}\n`);
    });
}
