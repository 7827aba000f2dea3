/** The commands that create, call, route and delete functions. */
import { functionName } from '../../lib/ids.ts';
import { counted } from '../quantities.ts';
import type { UserCommand } from '../user-command.ts';
import { oneByOne, warnLaggards } from './answers.ts';
import { addApplyCommand } from './apply.ts';
import { addCallsCommands } from './calls.ts';
import { addDeployCommand } from './deploy.ts';
import { addInvokeCommand } from './invoke.ts';
import { addLogsCommand } from './logs.ts';
import { addPreviewCommands } from './preview.ts';
import { addRevisionCommands } from './revisions.ts';
import { addRunCommands } from './run.ts';
import { noteKeptSecrets } from './secret.ts';
import { addTriggerCommand } from './trigger.ts';

export function addFunctionCommands(program: UserCommand): void {
  addDeployCommand(program);
  addApplyCommand(program);
  addRevisionCommands(program);
  addPreviewCommands(program);
  addDeleteCommand(program);
  addInvokeCommand(program);
  addRunCommands(program);
  addTriggerCommand(program);
  addCallsCommands(program);
  addLogsCommand(program);
}

const cancelledText = (calls = 0): string => (calls === 0 ? '' : `, and cancelled ${counted(calls, 'call')}`);

function addDeleteCommand(program: UserCommand): void {
  program
    .command('delete')
    .description('delete functions')
    .argument('<name...>', 'function names')
    .runs(async (context, names: string[]) => {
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
