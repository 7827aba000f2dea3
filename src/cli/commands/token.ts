/** `baton token create|list|revoke`: who may do what (docs/operate/tokens.md). */
import { Option, type Command } from 'commander';
import { ROLES, type Token } from '../../api/client/client.ts';
import { Context } from '../context.ts';
import { usage } from '../flags.ts';
import { ageText, type Column } from '../output.ts';
import type { Terminal } from '../terminal.ts';

const HELP = `
Roles:
  view      read everything except the values of environment variables
  deploy    view, plus deploy, route, roll back and delete functions
  operate   deploy, plus cordon, drain and transfer leadership; without a prefix, also manage tokens, back up and restore

Examples:
  baton token create ci --role deploy --prefix shop- > ci.token
  BATON_TOKEN=$(cat ci.token) baton deploy shop-cart.ts
  baton token revoke ci
`;

interface CreateFlags {
  readonly role: string;
  readonly prefix?: string;
}

const columns: readonly Column<Token>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'PREFIX', value: ({ prefix }) => prefix || '-' },
  { title: 'AGE', value: ({ createdMs }) => ageText(Date.now() - createdMs) },
];

export function addTokenCommands(program: Command, terminal: Terminal): void {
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
    .action((name: string, flags: CreateFlags, command: Command) =>
      create(new Context(terminal, command), name, flags),
    );
  token
    .command('list')
    .description('list the tokens, without their secrets')
    .action(async (_flags: object, command: Command) => {
      const context = new Context(terminal, command);
      const { rows } = await context.withClient((client) => client.call('listTokens', {}));
      if (context.format === 'json' || context.format === 'yaml') context.value({ rows }, () => '');
      else context.rows(rows, columns, 'no tokens; create one: baton token create');
    });
  token
    .command('revoke')
    .description('revoke a token immediately')
    .argument('<name>', 'token name')
    .action(async (name: string, _flags: object, command: Command) => {
      const context = new Context(terminal, command);
      const reply = await context.withClient((client) => client.revokeToken(name));
      context.value(reply, () => `token ${name} revoked\n`);
    });
}

async function create(context: Context, name: string, { role, prefix }: CreateFlags): Promise<void> {
  // An unset variable in a script must not make a token for all functions.
  if (prefix === '')
    throw usage('--prefix', 'empty', 'pass a prefix, or omit the flag to allow all functions');
  const reply = await context.withClient((client) =>
    client.createToken({ name, role, prefix: prefix ?? '' }),
  );
  context.value(reply, () => `${reply.token}\n`);
  context.progress(`token ${name} created; its secret is not shown again`);
  if ((context.token ?? context.localCluster()?.tokens.api) === undefined)
    context.progress(
      'tokens.api is not set in this cluster: local clients without a token still have full access',
    );
}
