/** Commands for operators: cordon, uncordon, drain, transfer-leadership; and planned commands, which print that they are not supported yet. */
import type { Command } from 'commander';
import { BatonError } from '../../lib/errors.ts';
import { Context } from '../context.ts';
import type { Terminal } from '../terminal.ts';
import { addDrainCommand } from './drain.ts';
import { addReplicaCommands } from './replica.ts';

const LATER: readonly (readonly [name: string, feature: string])[] = [['quota', 'quotas']];

export function addOperateCommands(program: Command, terminal: Terminal): void {
  for (const [name, on] of [
    ['cordon', true],
    ['uncordon', false],
  ] as const) {
    program
      .command(name)
      .description(on ? 'stop placing sandboxes on a worker' : 'allow placing sandboxes on a worker again')
      .argument('<worker>', 'worker ID')
      .action(async (worker: string, _flags: object, command: Command) => {
        const context = new Context(terminal, command);
        const reply = await context.withClient((client) => client.call('setCordon', { worker, on }));
        context.value({ worker: reply.worker, cordoned: reply.cordoned }, () => `${worker} ${name}ed\n`);
      });
  }

  addDrainCommand(program, terminal);

  program
    .command('transfer-leadership')
    .description('transfer leadership to another replica')
    .argument('[replica]', 'the new leader (default: the successor chosen by the current leader)')
    .action(async (replica: string | undefined, _flags: object, command: Command) => {
      const context = new Context(terminal, command);
      const reply = await context.withClient((client) =>
        client.call('transferLeadership', { to: replica ?? '' }),
      );
      context.value(
        { leader: reply.leader, term: reply.term },
        () => `${reply.leader} is the leader in term ${reply.term}\n`,
      );
    });

  addReplicaCommands(program, terminal);

  for (const [name, feature] of LATER) {
    program
      .command(name, { hidden: true })
      .argument('[anything...]')
      .allowUnknownOption()
      .action(() => {
        throw new BatonError('unsupported', `${feature}: not supported yet`, {
          hint: 'run baton --help for the available commands',
        });
      });
  }
}
