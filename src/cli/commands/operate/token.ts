/** `baton token create|list|revoke`: who may do what (docs/operate/users.md#tokens). */
import { Option } from 'commander';
import { parseLifetime, ROLES, type Token } from '../../../api/client/client.ts';
import type { Context } from '../../context.ts';
import { duration, usage } from '../../arguments/flags.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';

const HELP = `
Roles:
  view      read everything except the values of variables, and the requests and results of calls
  deploy    view, plus deploy, route, roll back and delete functions, and manage their secrets
  operate   deploy, plus cordon, drain and transfer leadership; without a prefix, also manage
            tokens, quotas, hosts, HTTPS and alerts, back up and restore

Examples:
  baton token create ci --role deploy --prefix shop- --expires 90d > ci.token
  BATON_TOKEN=$(cat ci.token) baton deploy shop-cart.ts
  baton token revoke ci
`;

interface CreateFlags {
  readonly role: string;
  readonly prefix?: string;
  readonly expires?: number;
}

const columns: readonly Column<Token>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'PREFIX', value: ({ prefix }) => prefix || '-' },
  { title: 'AGE', value: ({ createdMs }) => ageText(Date.now() - createdMs) },
  { title: 'EXPIRES', value: ({ expiresMs }) => expiryText(expiresMs) },
];

function expiryText(expiresMs: number | undefined): string {
  if (expiresMs === undefined) return 'never';
  return expiresMs > Date.now() ? `in ${ageText(expiresMs - Date.now())}` : 'expired';
}

const CREATE_HELP = `
The replicas store only the secret’s SHA-256 hash. With --json, the field token has the secret, beside name, role, prefix and expiresMs.

An expired token keeps its name until it is revoked. A token that expires cannot create or restore one that would outlive it.
`;

export function addTokenCommands(program: UserCommand): void {
  const token = program
    .command('token')
    .description('create, list and revoke API tokens')
    .addHelpText('afterAll', HELP);
  token
    .command('create')
    .description('create a token and print its secret, once')
    .argument('<name>', 'token name; events show it as the author of a change')
    .addOption(new Option('--role <role>', 'permissions of the token').choices(ROLES).makeOptionMandatory())
    .option('--prefix <prefix>', 'restrict the token to functions whose names start with this prefix')
    .option(
      '--expires <duration>',
      'lifetime, such as 12h or 90d (default: it does not expire)',
      duration('--expires'),
    )
    .addHelpText('after', CREATE_HELP)
    .runs(create);
  token
    .command('list')
    .alias('ls')
    .description('list the tokens, without their secrets')
    .runs(async (context) => {
      const { rows } = await context.call('listTokens', {});
      context.rows(rows, columns, 'no tokens; create one: baton token create', { rows });
    });
  token
    .command('revoke')
    .description('revoke a token immediately')
    .argument('<name>', 'token name')
    .runs(async (context, name: string) => {
      const reply = await context.withClient((client) => client.revokeToken(name));
      context.value(reply, () => `token ${name} revoked\n`);
    });
}

async function create(context: Context, name: string, { role, prefix, expires }: CreateFlags): Promise<void> {
  // An unset variable in a script must not make a token for all functions.
  if (prefix === '')
    throw usage('--prefix', 'empty', 'pass a prefix, or omit the flag to allow all functions');
  const expiresInMs = parseLifetime(expires, '--expires');
  const reply = await context.withClient((client) =>
    client.createToken({ name, role, prefix: prefix ?? '', expiresInMs }),
  );
  context.value(reply, () => `${reply.token}\n`);
  const until =
    reply.expiresMs === undefined ? '' : `, valid until ${new Date(reply.expiresMs).toISOString()}`;
  context.progress(`token ${name} created${until}; its secret is not shown again`);
  if (context.token === undefined)
    context.progress(
      'tokens.api is not set in this cluster: local clients without a token still have full access',
    );
}
