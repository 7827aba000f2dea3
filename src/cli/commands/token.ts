/** `baton token create|list|revoke`: who may do what (docs/operate/tokens.md). */
import { Option, type Command } from 'commander';
import { ROLES, type Token } from '../../api/client/client.ts';
import { Context } from '../context.ts';
import { usage } from '../flags.ts';
import { ageText, type Column } from '../output.ts';
import type { Terminal } from '../terminal.ts';

const HELP = `
Roles:
  view      reads all but the values of environment variables
  deploy    also deploys, routes, rolls back and deletes functions
  operate   also cordons, drains and transfers leadership; without a prefix: tokens, backup and restore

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
    .argument('<name>', 'shown in the events of its changes')
    .addOption(new Option('--role <role>', 'what it may do').choices(ROLES).makeOptionMandatory())
    .option('--prefix <prefix>', 'only functions whose names begin with this')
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
      else context.rows(rows, columns, 'no tokens: baton token create makes one');
    });
  token
    .command('revoke')
    .description('end a token at once')
    .argument('<name>')
    .action(async (name: string, _flags: object, command: Command) => {
      const context = new Context(terminal, command);
      const reply = await context.withClient((client) => client.revokeToken(name));
      context.value(reply, () => `token ${name} revoked\n`);
    });
}

async function create(context: Context, name: string, { role, prefix }: CreateFlags): Promise<void> {
  // An unset variable in a script must not make a token for all functions.
  if (prefix === '') throw usage('--prefix', 'empty', 'give one, or omit the flag for all functions');
  const reply = await context.withClient((client) =>
    client.createToken({ name, role, prefix: prefix ?? '' }),
  );
  context.value(reply, () => `${reply.token}\n`);
  context.progress(`token ${name} created; its secret is not shown again`);
  if ((context.token ?? context.localCluster()?.tokens.api) === undefined)
    context.progress(
      'this cluster has no tokens.api: callers on its machine that send no token keep all rights',
    );
}
