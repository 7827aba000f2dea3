/** The commands that create, call, route and delete functions, in the order of `baton --help`. */
import type { Command } from 'commander';
import { functionName } from '../../lib/ids.ts';
import { Context } from '../context.ts';
import { counted } from '../quantities.ts';
import type { Terminal } from '../terminal.ts';
import { oneByOne, warnLaggards } from './answers.ts';
import { addApplyCommand } from './apply.ts';
import { addCallsCommands } from './calls.ts';
import { addDeployCommand } from './deploy.ts';
import { addInvokeCommand } from './invoke.ts';
import { addLogsCommand } from './logs.ts';
import { addRevisionCommands } from './revisions.ts';
import { noteKeptSecrets } from './secret.ts';
import { addTriggerCommand } from './trigger.ts';

export function addFunctionCommands(program: Command, terminal: Terminal): void {
  addDeployCommand(program, terminal);
  addApplyCommand(program, terminal);
  addRevisionCommands(program, terminal);
  addDeleteCommand(program, terminal);
  addInvokeCommand(program, terminal);
  addTriggerCommand(program, terminal);
  addCallsCommands(program, terminal);
  addLogsCommand(program, terminal);
}

const cancelledText = (calls = 0): string => (calls === 0 ? '' : `, and cancelled ${counted(calls, 'call')}`);

function addDeleteCommand(program: Command, terminal: Terminal): void {
  program
    .command('delete')
    .description('delete functions')
    .argument('<name...>', 'function names')
    .action(async (names: string[], _flags: object, command: Command) => {
      const context = new Context(terminal, command);
      const wanted = names.map((name) => ({ name: functionName(name), where: '' }));
      const rows = await context.withClient((client) =>
        oneByOne(wanted, 'deleted', async ({ name }) => {
          const reply = await client.deleteFunction(name);
          await noteKeptSecrets(context, client, name);
          return reply;
        }),
      );
      for (const { name, laggards } of rows) warnLaggards(context, name, laggards);
      context.value(
        rows.map(({ name, uid, laggards, cancelledCalls }) => ({
          name,
          uid,
          laggards,
          cancelledCalls: cancelledCalls || undefined,
        })),
        () =>
          rows
            .map(({ name, cancelledCalls }) => `deleted ${name}${cancelledText(cancelledCalls)}\n`)
            .join(''),
      );
    });
}
