/**
 * `baton secret set|list|delete` (docs/functions/variables.md#secrets), and `key|rotate-key`
 * (docs/operate/backup.md#the-key-for-secrets).
 */
import type { Command } from 'commander';
import { localKeyFile } from '../../../hosting/local/members.ts';
import {
  demandSecretSizes,
  type ApiClient,
  type ChangeSecretsReply,
  type ReplicaKeys,
  type Secret,
} from '../../../api/client/client.ts';
import { addKey } from '../../../config/key-file.ts';
import { whileEditing } from '../../../hosting/lock.ts';
import { BatonError } from '../../../lib/errors.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { usage } from '../../arguments/flags.ts';
import { renderTable, type Column } from '../../terminal/output.ts';
import { readSecrets, type ValueFlags } from '../../arguments/secret-input.ts';
import type { UserCommand } from '../../user-command.ts';
import { keysText, tellNotices, warnOfDiscardedRows, warnSilent } from './answers.ts';
import { currentFunction } from './current.ts';

const VALUE_HELP = `
A variable is UTF-8 text without NUL. The command drops a byte order mark, and the line end of a value that has only one line. For an empty value, pass --from-file /dev/null. A placeholder such as \${NAME} is refused, and so are null, undefined, None and *** as a single value. To store such a text, write KEY='TEXT' in a file for --from-env-file. PORT, HOME and names that begin with BATON_ are reserved.

With --as-file, a value may have any bytes. The file is read-only and in memory: /run/secrets/KEY in a jail, and otherwise below /dev/shm.
`;
const HELP = `
baton tries a change with each revision that has traffic or a tag. Then each sandbox serves until its replacement is ready, and paused ones stop. On full workers they are replaced one at a time, so requests may wait. If no replacement starts for a minute, the command fails, but the value is stored and the rollout continues.

If you set the present value again, nothing restarts, and a staged value is discarded.

You cannot delete a secret while a revision with traffic or a tag lists it under the key secrets. A rollback fails if its revision lists a deleted secret.

Examples:
  baton secret set api DB_PASSWORD
  openssl rand -hex 32 | baton secret set api SESSION_KEY
  baton secret set api TLS_KEY --from-file tls.key --as-file
  baton secret set api --from-env-file .env.production --stage
`;
/** A change that takes longer gets a line of progress. */
const SLOW_MS = 2_000;

interface ChangeFlags {
  readonly stage?: boolean;
  readonly trial: boolean;
}

const columns: readonly Column<Secret>[] = [
  { title: 'FUNCTION', value: ({ name }) => name },
  { title: 'KEY', value: ({ key }) => key },
  { title: 'VERSION', value: ({ version }) => version },
  { title: 'AS', value: ({ asFile }) => (asFile ? 'file' : 'variable') },
  { title: 'STATE', value: ({ state }) => state },
  { title: 'UPDATED', value: ({ updatedMs }) => new Date(updatedMs).toISOString().replace(/\.\d+/, '') },
];

const keyColumns: readonly Column<ReplicaKeys>[] = [
  { title: 'REPLICA', value: ({ id }) => id },
  { title: 'KEYS', value: ({ keys, problem }) => keys.join(' ') || problem },
];

const KEY_HELP = `
The key file has one key of 64 hexadecimal digits on each line, newest first, and # begins a comment. A change needs no restart. The ids are \
not confidential. The first secret is refused until every replica runs and has the key.

After a restore, secrets are encrypted with the new cluster’s key, so you can remove the keys that you appended.
`;

const ROTATE_HELP = `
A local cluster and the hosts of baton host get the new key from this command. Elsewhere, first put it at the top of each replica’s key file \
(docs/operate/other-installations.md#the-key-for-secrets).

The rotation is refused while a replica lacks the new key or is down. After --skip-unreachable, give those replicas the file before you \
start them.
`;

export function addSecretCommands(program: UserCommand): void {
  const secret = program
    .command('secret')
    .description('set, list and delete the secrets of functions')
    .addHelpText('after', HELP);
  withChangeOptions(
    secret
      .command('set')
      .description('set a secret from standard input, a hidden prompt or a file, and roll it out')
      .argument('<function>', 'function name; it need not be deployed yet')
      .argument('[key]', 'name of the variable')
      // Commander would quote a value that was passed as an argument.
      .allowExcessArguments()
      .option('--from-file <file>', 'read the value from this file')
      .option('--from-env-file <file>', 'set every NAME=VALUE of this file; - is standard input')
      .option(
        '--as-file',
        'give the sandbox a file in memory, and its path in the variable; later values stay files',
      )
      .option('--as-variable', 'turn a secret that is a file into a variable')
      .addHelpText('after', VALUE_HELP + HELP),
  ).runs(
    (context, name: string, key: string | undefined, flags: ValueFlags & ChangeFlags, command: Command) => {
      if (command.args.length > 2 || key?.includes('=') === true)
        throw usage(
          'KEY',
          'a value on the command line is visible to other users',
          'pass it on standard input',
        );
      return set(context, name, key, flags);
    },
  );
  secret
    .command('list')
    .alias('ls')
    .description('list secrets with their versions and dates, without their values')
    .argument('[function]', 'function name (default: all)')
    .runs(list);
  withChangeOptions(
    secret
      .command('delete')
      .description('delete a secret, and roll that out')
      .argument('<function>', 'function name')
      .argument('<key>', 'name of the variable')
      .addHelpText('after', HELP),
  ).runs(remove);
  secret
    .command('key')
    .description('show the id of the key that encrypts secrets, and the keys of each replica')
    .addHelpText('after', KEY_HELP)
    .runs(showKey);
  secret
    .command('rotate-key')
    .description('encrypt the secrets with a new key')
    .addHelpText('after', ROTATE_HELP)
    .option('--skip-unreachable', 'do not check the key files of replicas that are down')
    .runs((context, flags: { skipUnreachable?: boolean }) =>
      rotateKey(context, flags.skipUnreachable === true),
    );
}

function withChangeOptions(command: UserCommand): UserCommand {
  return command
    .option('--stage', 'keep the change for the next deployment')
    .option('--no-trial', 'skip the trial start, which checks that the function starts with the change');
}

async function set(
  context: Context,
  text: string,
  key: string | undefined,
  flags: ValueFlags & ChangeFlags,
): Promise<void> {
  const name = functionName(text);
  const { stage = false, trial } = flags;
  const { rows } = await context.withClient((client) => client.call('listSecrets', { name }));
  // A key's live row comes before its staged one.
  const secrets = await readSecrets(key, flags, stage ? rows.toReversed() : rows, {
    name,
    variables: () => context.withClient((client) => variableNames(client, name)),
  });
  demandSecretSizes(secrets);
  const reply = await change(context, name, (client) =>
    client.mutate('setSecrets', { name, secrets, stage, trial, begunAt: context.begunAt }),
  );
  const lines = reply.rows.map(
    (row) => `${name}: ${row.key}, version ${row.version}${row.asFile ? ', as a file' : ''}\n`,
  );
  context.value(reply, () => `${lines.join('')}  ${effectOf(reply, stage)}\n`);
}

/** Returns the names of a function's variables, and of the secrets that it lists. */
async function variableNames(client: ApiClient, name: string): Promise<readonly string[]> {
  const { env = {}, secrets = [] } = (await currentFunction(client, name))?.spec ?? {};
  return [...Object.keys(env), ...secrets];
}

async function remove(
  context: Context,
  text: string,
  key: string,
  { stage = false, trial }: ChangeFlags,
): Promise<void> {
  const name = functionName(text);
  const reply = await change(context, name, (client) =>
    client.mutate('deleteSecret', { name, key, stage, trial, begunAt: context.begunAt }),
  );
  context.value(
    reply,
    () => `${name}: ${key} deleted\n${reply.deployed ? `  ${effectOf(reply, stage)}\n` : ''}`,
  );
}

async function change(
  context: Context,
  name: string,
  call: (client: ApiClient) => Promise<ChangeSecretsReply>,
): Promise<ChangeSecretsReply> {
  context.takeOrder();
  const timer = setTimeout(
    () => context.progress(`${name}: starting sandboxes with the new secrets …`),
    SLOW_MS,
  );
  const reply = await context.withClient(call).finally(() => clearTimeout(timer));
  if (reply.trialSkipped !== '')
    context.progress(`${name}: stored without a trial start: ${reply.trialSkipped}`);
  tellNotices(
    context,
    name,
    reply.warnings.map((warning) => `warning: ${warning}`),
  );
  warnOfDiscardedRows(context, reply);
  warnSilent(context, reply.laggards, `serve ${name} with the previous secrets`);
  return reply;
}

function effectOf({ unchanged, deployed, laggards }: ChangeSecretsReply, stage: boolean): string {
  if (unchanged) return 'unchanged';
  if (!deployed) return 'takes effect with the first deployment';
  if (stage) return 'staged for the next deployment';
  return laggards.length === 0 ? 'rolled out' : `rolled out, except at ${laggards.join(', ')}`;
}

async function list(context: Context, text: string | undefined): Promise<void> {
  const name = text === undefined ? '' : functionName(text);
  const { rows } = await context.withClient((client) => client.call('listSecrets', { name }));
  context.rows(rows, columns, `no secrets; set one: baton secret set ${name || 'FUNCTION'} KEY`, { rows });
}

async function showKey(context: Context): Promise<void> {
  const reply = await context.withClient((client) => client.call('getSecretsKey', {}));
  const inUse = reply.key === '' ? 'no key is in use yet' : `key in use: ${reply.key}`;
  context.value(reply, () => `${inUse}\n${renderTable(reply.replicas, keyColumns, false)}`);
}

/** The replicas of a local cluster share one file, so one that is down has the new key too. */
async function rotateKey(context: Context, skipUnreachable: boolean): Promise<void> {
  const file = context.localCluster() && localKeyFile(context.directory);
  const reply = await context.withClient(async (client) => {
    // This call comes first, so that the file is left alone if the token may not rotate, or the cluster is
    // down.
    await client.call('getSecretsKey', {});
    if (file === undefined) return client.mutate('rotateSecretsKey', { skipUnreachable });
    // The lock covers the rotation too, which would otherwise use the key of a parallel command.
    return whileEditing(file, () => {
      addKey(file);
      return client.mutate('rotateSecretsKey', { skipUnreachable: true });
    });
  });
  if (reply.unchanged)
    throw new BatonError('conflict', `key ${reply.key} is the first in the key file, and is in use already`, {
      hint: 'first add a new key on every replica (docs/operate/other-installations.md#the-key-for-secrets)',
    });
  context.value(reply, () => `secrets are encrypted with key ${reply.key}\n`);
  context.progress(
    `keep a copy of ${file ?? 'the key file'}: backups need the key that was in use when they were made`,
  );
}

/** Secrets belong to the name, so they outlast the function. */
export async function noteKeptSecrets(context: Context, client: ApiClient, name: string): Promise<void> {
  const { rows } = await client.call('listSecrets', { name }).catch(() => ({ rows: [] }));
  const keys = [...new Set(rows.map(({ key }) => key))];
  if (keys.length > 0)
    context.progress(
      `${name}: its secrets are kept (${keysText(keys)}); baton secret delete ${name} KEY deletes one`,
    );
}
