/**
 * `baton forget`: for a worker or data plane that crashed and will not return, such as a pod that was then
 * scaled away.
 */
import { BatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';
import type { UserCommand } from '../../user-command.ts';

export function addForgetCommand(program: UserCommand): void {
  program
    .command('forget')
    .description('stop listing a worker or data plane that is gone for good')
    .argument('<id>', 'worker or data plane ID')
    .runs(async (context, id: string) => {
      const workers = (await context.call('listWorkers', {})).rows;
      const planes = (await context.call('listDataPlanes', {})).rows;
      const isLive =
        workers.some((one) => one.id === id && one.state === 'alive') ||
        planes.some((one) => one.id === id && one.live);
      if (isLive) throw new BatonError('conflict', `${id} is running`, { hint: 'stop it first' });
      const isListed = [...workers, ...planes].some((one) => one.id === id);
      if (!isListed && !(await isUnreported(context, id)))
        throw new BatonError('not-found', `no worker or data plane ${JSON.stringify(id)} is listed`, {
          hint: 'baton status lists them',
        });
      await context.call('forgetProcesses', { ids: [id] });
      context.value({ id }, () => `${id} forgotten\n`);
    });
}

/** A new leader has no row for a process that died before its term, but reports it as a problem. */
async function isUnreported(context: Context, id: string): Promise<boolean> {
  const { problems } = await context.call('getStatus', { brief: true });
  return problems.some(({ kind, subject }) => kind === 'unreported' && subject === id);
}
