/** `baton delete`. */
import type { ApiClient, DeleteFunctionReply, FunctionMessage } from '../../../api/client/client.ts';
import { isBatonError } from '../../../lib/errors.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { deployedNames, projectOf } from '../../deploy/lambda-project/existing.ts';
import { storedOf } from '../../deploy/layers/stored.ts';
import { counted } from '../../terminal/quantities.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { oneByOne, warnLaggards } from './answers.ts';
import { readName } from './current.ts';
import { noteKeptSecrets } from './secret.ts';

const cancelledText = (calls = 0): string => (calls === 0 ? '' : `, and cancelled ${counted(calls, 'call')}`);

export function addDeleteCommand(program: UserCommand): void {
  program
    .command('delete')
    .description('delete functions')
    .argument('<name...>', 'function names')
    .runs(async (context, names: string[]) => {
      const wanted = names.map((name) => functionName(name));
      context.takeOrder();
      const rows = await context.withClient((client) => deleteAll(context, client, wanted));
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

/** Only the deletions wait for each other. The reads before and after them are sent together. */
async function deleteAll(
  context: Context,
  client: ApiClient,
  names: readonly string[],
): Promise<readonly DeleteFunctionReply[]> {
  const items = names.map((name) => ({ name, where: '', read: client.call('getFunction', { name }) }));
  await Promise.allSettled(items.map(({ read }) => read));
  const projects = new Set<string>();
  const deleted: typeof items = [];
  const replies = await oneByOne(items, 'deleted', async (item) => {
    const { name, read } = item;
    const project = await projectBeforeDeletion(context, client, name, read);
    if (project !== undefined) projects.add(project);
    const reply = await client.deleteFunction(name, undefined, context.begunAt);
    deleted.push(item);
    return reply;
  }).finally(() =>
    Promise.all(
      deleted.flatMap(({ name, read }) => [
        noteKeptSecrets(context, client, name),
        warnLostAccess(context, client, name, read),
      ]),
    ),
  );
  for (const project of projects) await noteRemaining(context, client, project);
  return replies;
}

/**
 * UPGRADE(0.12): warns that the name of a closed function has not kept its access. That happens while the
 * cluster may have a replica of that release.
 * @param read the function before its deletion
 */
async function warnLostAccess(
  context: Context,
  client: ApiClient,
  name: string,
  read: Promise<FunctionMessage>,
): Promise<void> {
  // The deletion has succeeded, so a failed read does not fail the command.
  const { access = 'public', preview } = storedOf(await read.catch(() => undefined))?.settings ?? {};
  if (access === 'public' || preview !== undefined) return;
  const after = await readName(client, name).catch(() => undefined);
  if (after !== undefined && (after.current ?? after.deleted) === undefined)
    context.progress(
      `warning: ${name}: its name does not keep access: ${String(access)}, because a replica is down or not upgraded; its next deployment is public unless it states the access`,
    );
}

/**
 * A Lambda project without routes has no function of its own name. Its functions are then named before the
 * deletion fails.
 */
async function projectBeforeDeletion(
  context: Context,
  client: ApiClient,
  name: string,
  read: Promise<FunctionMessage>,
): Promise<string | undefined> {
  try {
    return projectOf(await read);
  } catch (error) {
    if (isBatonError(error, 'not-found')) await noteRemaining(context, client, name);
    // The deletion explains a missing right better.
    else if (!isBatonError(error, 'forbidden')) throw error;
    return undefined;
  }
}

async function noteRemaining(context: Context, client: ApiClient, project: string): Promise<void> {
  const names = await deployedNames(client, project).catch(() => []);
  if (names.length > 0)
    context.progress(
      `the Lambda project ${printable(project)} still has ${counted(names.length, 'function')}; to delete the rest: baton delete ${names.join(' ')}`,
    );
}
