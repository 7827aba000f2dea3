/** `baton completion` prints the script for a shell. The script calls `baton complete-names`. */
import { bashScript } from '../completion/bash.ts';
import { fishScript } from '../completion/fish.ts';
import { modelOf, SHELLS, type Model, type NameKind, type Shell } from '../completion/model.ts';
import { zshScript } from '../completion/zsh.ts';
import type { Context } from '../context.ts';
import { usage } from '../arguments/flags.ts';
import { allContexts } from '../connection/target.ts';
import type { UserCommand } from '../user-command.ts';

/** Short, because the user is waiting for the completion. */
const ASK_TIMEOUT_MS = 1_000;

const SCRIPTS: Readonly<Record<Shell, (model: Model) => string>> = {
  bash: bashScript,
  zsh: zshScript,
  fish: fishScript,
};

export function addCompletionCommand(program: UserCommand): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .argument('<shell>', SHELLS.join(', '))
    .addHelpText(
      'after',
      '\nThe script also completes the names of functions and other objects in the selected cluster.\n\nExamples:\n  source <(baton completion bash)\n  source <(baton completion zsh)\n  baton completion fish | source\n',
    )
    .action((shell: string) => {
      if (!Object.hasOwn(SCRIPTS, shell))
        throw usage('SHELL', `${JSON.stringify(shell)} is not a supported shell`, `use ${SHELLS.join(', ')}`);
      program.terminal.out(SCRIPTS[shell as Shell](modelOf(program)));
    });
}

export function addNamesCommand(program: UserCommand): void {
  program
    .command('complete-names', { hidden: true })
    .description(
      'print the names of a kind, one per line, for completion; prints nothing if the cluster is unreachable',
    )
    .argument('<kind>')
    .runs(async (context, kind: string) => {
      const names = await namesOf(context, kind as NameKind).catch(() => []);
      context.terminal.out(names.map((name) => `${name}\n`).join(''));
    });
}

async function namesOf(context: Context, kind: NameKind): Promise<readonly string[]> {
  const ids = (rows: readonly { readonly id: string }[]): readonly string[] => rows.map(({ id }) => id);
  const ask = <M extends 'getStatus' | 'listFunctions' | 'listWorkers' | 'listSandboxes' | 'listDataPlanes'>(
    method: M,
  ) => context.withClient((client) => client.call(method, { brief: true }, ASK_TIMEOUT_MS));
  switch (kind) {
    case 'processes':
    case 'replicas': {
      const local = context.localCluster();
      if (local === undefined) return ids((await ask('getStatus')).replicas);
      if (kind === 'replicas') return ids(local.replicas);
      return ids([...local.nats, ...local.replicas, ...local.dataPlanes, ...local.workers]);
    }
    case 'contexts':
      return allContexts().map(({ saved }) => saved.name);
    case 'functions':
      return (await ask('listFunctions')).rows.map(({ name }) => name);
    case 'workers':
      return ids((await ask('listWorkers')).rows);
    case 'sandboxes':
      return ids((await ask('listSandboxes')).rows);
    case 'runs': {
      const { rows } = await context.withClient((client) =>
        client.call('listRuns', { function: '' }, ASK_TIMEOUT_MS),
      );
      return ids(rows.filter(({ state }) => state !== 'ended'));
    }
    case 'data-planes':
      return ids((await ask('listDataPlanes')).rows);
    default:
      // The script is from a newer version than this program.
      kind satisfies never;
      return [];
  }
}
