/** Commands for operators: cordon, uncordon, drain, forget, transfer-leadership and replica. */
import type { UserCommand } from '../../user-command.ts';
import { addDrainCommand } from './drain.ts';
import { addForgetCommand } from './forget.ts';
import { addReplicaCommands } from './replica.ts';

export function addOperateCommands(program: UserCommand): void {
  for (const [name, on] of [
    ['cordon', true],
    ['uncordon', false],
  ] as const) {
    program
      .command(name)
      .description(on ? 'stop placing sandboxes on a worker' : 'allow placing sandboxes on a worker again')
      .argument('<worker>', 'worker ID')
      .runs(async (context, worker: string) => {
        const reply = await context.call('setCordon', { worker, on });
        context.value({ worker: reply.worker, cordoned: reply.cordoned }, () => `${worker} ${name}ed\n`);
      });
  }

  addDrainCommand(program);
  addForgetCommand(program);

  program
    .command('transfer-leadership')
    .description('transfer leadership to another replica')
    .argument('[replica]', 'the new leader (default: the successor chosen by the current leader)')
    .runs(async (context, replica: string | undefined) => {
      const reply = await context.call('transferLeadership', { to: replica ?? '' });
      context.value(
        { leader: reply.leader, term: reply.term },
        () => `${reply.leader} is the leader in term ${reply.term}\n`,
      );
    });

  addReplicaCommands(program);
}
