/** `baton host token` creates, lists and revokes join tokens (docs/operate/hosts.md#join-tokens). */
import { Option } from 'commander';
import type { JoinToken } from '../../../api/client/client.ts';
import { parseJoinTokenId } from '../../../api/client/credentials.ts';
import { limits } from '../../../lib/limits.ts';
import { durationText } from '../../../lib/quantities.ts';
import type { Context } from '../../context.ts';
import { withFlagNames } from '../../arguments/field-names.ts';
import { duration, usage, wholeNumber } from '../../arguments/flags.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import { counted } from '../../terminal/quantities.ts';
import type { UserCommand } from '../../user-command.ts';
import { TOKEN_HELP } from './host-help.ts';

const DAY_MS = 86_400_000;

interface TokenFlags {
  readonly replica?: boolean;
  readonly expires: number;
  readonly uses: number;
  readonly ephemeral?: number;
}

const columns: readonly Column<JoinToken>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'USED', value: ({ used, uses }) => `${used}/${uses}` },
  { title: 'EXPIRES', value: ({ expiresMs }) => `in ${ageText(expiresMs - Date.now())}` },
  { title: 'EPHEMERAL', value: ({ ephemeralMs }) => ephemeralMs && durationText(ephemeralMs) },
  { title: 'AGE', value: ({ createdMs }) => createdMs && ageText(Date.now() - createdMs) },
  { title: 'BY', value: ({ createdBy }) => createdBy },
];

function joinCommand(address: string, token: string, isReplica: boolean): string {
  return `baton host join ${address}${isReplica ? ' --replica' : ''} --token ${token}`;
}

export function addJoinTokenCommands(host: UserCommand): void {
  const token = host
    .command('token')
    .description('create a join token, and print the command that uses it; or list and revoke them')
    .option('--replica', 'for a host with a replica and a NATS server')
    .addOption(
      new Option('--expires <time>', 'how long the token is valid')
        .argParser(duration('--expires'))
        .default(3_600_000, '1h'),
    )
    .addOption(
      new Option('--uses <count>', 'how many hosts may join with it')
        .argParser(wholeNumber('--uses'))
        .default(1),
    )
    .addOption(
      new Option(
        '--ephemeral [time]',
        'for an autoscaling group: remove a host that has been dead for this long, or whose address joins again',
      )
        .preset('10m')
        .argParser(duration('--ephemeral')),
    )
    .addHelpText('after', TOKEN_HELP)
    .runs(createToken);
  token
    .command('list')
    .alias('ls')
    .description('list the valid join tokens, without their secrets')
    .runs(list);
  token
    .command('revoke')
    .description('revoke a join token; the hosts that have joined with it stay')
    .argument('<id>', 'an id from baton host token list, or the token itself')
    .runs(revoke);
}

async function createToken(
  context: Context,
  { replica = false, expires, uses, ephemeral }: TokenFlags,
): Promise<void> {
  if (expires < 1 || expires > limits.joinTokenMs)
    throw usage('--expires', 'out of range', `use a time from 1ms to ${limits.joinTokenMs / DAY_MS}d`);
  if (uses < 1 || uses > limits.joinTokenUses)
    throw usage('--uses', 'out of range', `use 1 to ${limits.joinTokenUses}`);
  const ephemeralMs = ephemeral && Math.round(ephemeral);
  const request = { replica, lifetimeMs: Math.round(expires), uses, ephemeralMs };
  const reply = await withFlagNames({ ephemeralMs: '--ephemeral' }, () =>
    context.call('createJoinToken', request),
  );
  const command = joinCommand(reply.address, reply.token, replica);
  context.value({ command, ...reply }, () => `${command}\n`);
  const name = reply.id === undefined ? 'the token' : `the token ${reply.id}`;
  context.progress(
    `${name} admits ${counted(uses, 'host')} until ${new Date(reply.expiresMs).toISOString().slice(0, 19)}Z`,
  );
  if (ephemeralMs !== undefined)
    context.progress(
      `a host without volumes is removed after it has been dead for ${durationText(ephemeralMs)}`,
    );
}

async function list(context: Context): Promise<void> {
  const { rows } = await context.call('listJoinTokens', {});
  context.rows(rows, columns, 'no valid join tokens; create one: baton host token', { rows });
}

async function revoke(context: Context, text: string): Promise<void> {
  const { id, role, used } = await context.call('revokeJoinToken', { id: parseJoinTokenId(text) });
  context.value({ id, used, revoked: true }, () => `join token ${id} revoked\n`);
  if (used > 0)
    context.progress(
      `it has admitted ${counted(used, `${role} host`)}; check baton host list, and remove unknown ones with baton host remove`,
    );
}
