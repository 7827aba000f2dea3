/** `baton trigger` fires a schedule now, or continues a stream trigger that has lost its position. */
import type { TriggerState } from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { wholeNumber } from '../../arguments/flags.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';

const HELP = `
A manual call ignores overlap, and causes no scheduled call to be skipped. For the history of a
trigger's problems, run baton events --function NAME.

A deployment translates these schedules of other products:
  cron(0 12 ? * 2 *)              0 12 * * MON; also Quartz with * as its year
  rate(5 minutes), @every 5m      every: 5m
  CRON_TZ=Asia/Tokyo 0 3 * * *    timeZone: Asia/Tokyo; also with TZ=
  5/15                            5-59/15

It refuses years, Jenkins' H, @reboot, EventBridge's syntax without cron(…), and zones such as
GMT+2 or those of Windows. To require both a day and a weekday, write the weekday as +1.
`;

export function addTriggerCommand(program: UserCommand): void {
  program
    .command('trigger')
    .description('enqueue the call of a function’s schedule now, or continue a stream trigger that waits')
    .argument('<name>', 'function name')
    .option(
      '--index <n>',
      'position in the function’s triggers, from 0 (default: its first schedule, or with --from its only stream)',
      wholeNumber('--index'),
    )
    .option(
      '--from <position>',
      'where a stream trigger that has lost its position continues: first, new or a sequence number',
    )
    .addHelpText('after', HELP)
    .runs(runTrigger);
}

export async function runTrigger(
  context: Context,
  given: string,
  { index, from }: { index?: number; from?: string },
): Promise<void> {
  const name = functionName(given);
  const { id, trigger } = await context.withClient((client) =>
    client.mutate('fireTrigger', { name, index, from }),
  );
  if (from !== undefined)
    return context.value(
      { function: name, trigger, from },
      () => `${printable(`${name}: ${trigger} continues from ${from}`)}\n`,
    );
  context.value({ function: name, id, trigger }, () => `${id}\n`);
  context.progress(printable(`${name}: fired ${trigger}; baton calls show ${id} has the outcome`));
}

/** One line per trigger, for `deploy`, `apply`, `describe` and `dev`. */
export function triggerLines(triggers: readonly TriggerState[]): string[] {
  return triggers.map(({ trigger, next, problem }) => {
    const state = [next.length > 0 && `next ${next.join(', ')}`, problem !== '' && `failing: ${problem}`];
    return printable(`${trigger}: ${state.filter(Boolean).join('; ') || 'reading'}`);
  });
}
