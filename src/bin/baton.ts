#!/bin/sh
':'; // 2>/dev/null; exec node -- "$0" "$@"
/**
 * The `baton` program: the command line and all processes of a cluster. For the shell its second line starts Node, for Node it is a comment.
 * Without `--` Node would take `--env-file` for an option of its own, and the variables for those of this program.
 */
import { fstatSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import type { Terminal } from '../cli/terminal.ts';
import { BatonError } from '../lib/errors.ts';
import type { DevFlags } from '../dev/dev.ts';
import { loadPrebuilt, loadProcess } from './prebuilt.ts';

const commandLine = await loadPrebuilt('command-line', () => import('./command-line.ts'));
const { addressRanges, addSettingOptions, batonVersion, renderError, run, usage, wholeNumber } = commandLine;
const streams = commandLine.terminal;

function onOutputError(cause: unknown): never {
  // A reader may stop early (baton get … | head). That is no error.
  if ((cause as NodeJS.ErrnoException).code === 'EPIPE') process.exit(0);
  streams.err(renderError(new BatonError('io', 'the output is not complete', { cause })));
  process.exit(1);
}

/** Writes to a file. Node's stream takes a partial write to a full disk for a complete one; writeFileSync continues and gets the error. */
function outToFile(text: string | Uint8Array): void {
  try {
    writeFileSync(process.stdout.fd, text);
  } catch (error) {
    onOutputError(error);
  }
}

// Without `bigint` the result stays where Node's realpathSync reads it. After a pipe's, it follows no link, and imports are loaded twice.
const isToFile = fstatSync(process.stdout.fd, { bigint: true }).isFile();
const terminal: Terminal = isToFile ? { ...streams, out: outToFile } : streams;

/** The processes' code is only loaded when it is run, so that other commands start fast. */
function addProcessCommands(program: Command): void {
  const config = ['--config <file>', 'its configuration file (docs/reference/configuration.md)'] as const;
  const dev = program
    .command('dev')
    .description('run functions in one local process, and deploy them again when their files change')
    .argument('[path]', 'a module, a program or a directory (the next baton.yaml, here or above)')
    .argument('[command...]', 'after --: how to run a program')
    .option(
      '--name <name>',
      'name of the function (that of the file or directory); or which one of baton.yaml',
    )
    .option('--port <n>', 'port of the data plane (any free one)', wholeNumber('--port'))
    .option(
      '--trusted-proxy <address>',
      'a proxy in front, or a range, whose X-Forwarded headers count; may be repeated',
      addressRanges('--trusted-proxy'),
    );
  addSettingOptions(dev)
    .addHelpText(
      'after',
      `
A .env beside baton.yaml or the code is read too.

Examples:
  baton dev examples/hello.ts
  baton dev ./server --env MODE=test -- ./serve --quiet
`,
    )
    .action(async (_path: string, _argv: string[], flags: DevFlags, command: Command) => {
      const { port = 0 } = flags;
      if (port > 65_535) throw usage('--port', `${port} is not a port`, 'give one up to 65535, or omit it');
      const { runDev } = await import('../dev/dev.ts');
      await runDev(command, flags, terminal);
    });
  program
    .command('doctor')
    .description('show whether functions can be isolated on this host, and what to install for that')
    .option('--oci-runtime <program>', 'what starts jails: crun, runc, runsc or a path (crun)')
    .action(async (flags: { ociRuntime?: string }, command: Command) => {
      const { runDoctor } = await import('./processes/doctor.ts');
      await runDoctor(command, flags.ociRuntime ?? 'crun', terminal);
    });
  program
    .command('control-plane')
    .description('run one replica of the control plane')
    .requiredOption(...config)
    .action(async (flags: { config: string }) => {
      const { runControlPlane } = await loadProcess(
        'control-plane',
        () => import('./processes/control-plane.ts'),
      );
      await runControlPlane(flags.config);
    });
  program
    .command('data-plane')
    .description('run a data plane')
    .requiredOption(...config)
    .action(async (flags: { config: string }) => {
      const { runDataPlane } = await loadProcess('data-plane', () => import('./processes/data-plane.ts'));
      await runDataPlane(flags.config);
    });
  program
    .command('worker')
    .description('run a worker')
    .requiredOption(...config)
    .option('--label <name=value...>', 'labels for selectors, in addition to those in the file')
    .action(async (flags: { config: string; label?: string[] }) => {
      const { runWorker } = await loadProcess('worker', () => import('./processes/worker.ts'));
      await runWorker(flags.config, flags.label ?? []);
    });
  program
    .command('bootstrap')
    .description('create the data directory of a replica of a new cluster')
    .requiredOption('--replica <id>', 'which replica this is')
    .requiredOption(...config)
    .action(async (flags: { replica: string; config: string }) => {
      const { bootstrap } = await import('./processes/offline.ts');
      terminal.out(`${await bootstrap(flags.config, flags.replica)}\n`);
      terminal.err(
        'if a cluster of this name ran before, first stop its workers and data planes and empty their stateDir (docs/operate/backup.md)\n',
      );
    });
  program
    .command('recover')
    .description('restore the vote of a stopped replica after the majority was lost permanently')
    .option('--force', 'confirm that registrations known only to the lost majority are lost')
    .requiredOption(...config)
    .action(async (flags: { force?: boolean; config: string }) => {
      if (flags.force !== true)
        throw usage(
          '--force',
          'missing',
          'recovery may lose acknowledged registrations; read docs/operate/hosts.md, then pass --force',
        );
      const { recover } = await import('./processes/offline.ts');
      terminal.out(`${await recover(flags.config)}\n`);
    });
}

const self = [process.execPath, '--no-warnings', fileURLToPath(import.meta.url)];
process.stdout.on('error', onOutputError);
// Its terminal may have been closed. What the command does is done to the end.
process.stderr.on('error', () => undefined);
const options = { terminal, version: batonVersion(), self, addProcessCommands };
const code = await run(options, process.argv.slice(2));
// A process that failed to start may have open connections, which would keep it alive.
if (code === 0) process.exitCode = 0;
else process.exit(code);
