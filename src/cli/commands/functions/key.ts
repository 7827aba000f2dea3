/**
 * `baton key create|list|revoke`: the keys with which callers reach a function (docs/functions/access.md).
 */
import { BatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';
import { warnSilent } from './answers.ts';

const HELP = `
A caller sends the key as a bearer token, or in X-Api-Key. For senders of webhooks, it may also be the user or the password of basic authentication, or the value of any header or query parameter; proxies log the query. The function does not receive that header or parameter.

A key belongs to one function, and is deleted with it. The cluster and its backups store only its SHA-256.

Examples:
  baton deploy hook.ts --access key
  KEY=$(baton key create hook billing)
  curl -H "Authorization: Bearer $KEY" http://127.0.0.1:8080/function/hook
  baton key revoke hook billing
`;

const columns: readonly Column<{ readonly name: string; readonly createdMs: number }>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'AGE', value: ({ createdMs }) => ageText(Date.now() - createdMs) },
];

export function addKeyCommands(program: UserCommand): void {
  const key = program
    .command('key')
    .description('create, list and revoke keys for callers of a function')
    .addHelpText('afterAll', HELP);
  key
    .command('create')
    .description('create a key and print its secret, once')
    .argument('<function>', 'function name')
    .argument('<name>', 'key name; the function receives it as the caller')
    .runs(create);
  key
    .command('list')
    .alias('ls')
    .description('list the keys of a function, without their secrets')
    .argument('<function>', 'function name')
    .runs(async (context, fn: string) => {
      const { rows } = await context.call('listKeys', { function: fn });
      context.rows(rows, columns, `no keys; create one: baton key create ${fn} NAME`, { rows });
    });
  key
    .command('revoke')
    .description('revoke a key; returns when all live data planes refuse it')
    .argument('<function>', 'function name')
    .argument('<name>', 'key name')
    .runs(revoke);
}

async function create(context: Context, fn: string, name: string): Promise<void> {
  const reply = await context.withClient((client) => client.createKey(fn, name));
  context.value(reply, () => `${reply.key}\n`);
  context.progress(`key ${name} of ${fn} created; its secret is not shown again`);
  if (reply.access !== 'key')
    context.progress(`${fn} does not check keys: its access is ${reply.access}; deploy it with --access key`);
  if (reply.laggards.length > 0)
    context.progress(`these data planes may not accept it yet: ${reply.laggards.join(', ')}`);
}

async function revoke(context: Context, fn: string, name: string): Promise<void> {
  const reply = await context.withClient((client) => client.mutate('revokeKey', { function: fn, name }));
  context.value(reply, () => `key ${name} of ${fn} revoked\n`);
  warnSilent(context, reply.silent, 'accept the key');
  if (reply.laggards.length > 0)
    throw new BatonError(
      'timeout',
      `these data planes may still accept the key: ${reply.laggards.join(', ')}`,
      {
        hint: 'check them with baton status, and stop them if they do not catch up',
      },
    );
}
