/** `baton audit` prints the changes that were made through the API (docs/operate/users.md#the-audit-list). */
import type { AuditRow } from '../../../api/client/client.ts';
import { limits } from '../../../lib/limits.ts';
import type { Context } from '../../context.ts';
import { pointInTime, usage, wholeNumber } from '../../arguments/flags.ts';
import { escaping, type Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';

interface AuditFlags {
  readonly by?: string;
  readonly since?: number;
  readonly lines?: number;
}

const columns: readonly Column<AuditRow>[] = [
  { title: 'TIME', value: ({ wallMs }) => new Date(wallMs).toISOString() },
  { title: 'TOKEN', value: ({ token }) => token },
  { title: 'ACTION', value: ({ action }) => action },
  { title: 'OBJECT', value: ({ object }) => object || undefined },
  {
    title: 'DETAIL',
    value: ({ revision, detail }) =>
      [revision && `revision ${revision}`, detail].filter(Boolean).join(': ') || undefined,
  },
];

const HELP = `
The row of a deployment begins with the keys that it changed, such as [access key → public, -rateLimit, env]. A dash marks a removed key, \
and "artifact" is the code. A first deployment always names access, and so does one that overlaps another change of the function.

The commit and the message follow. The commit is HEAD of the repository with the code, and the message is its subject, unless you deploy \
with -m. Both come from the client, and the cluster does not check them. A deployment that reuses a revision leaves the revision’s author as \
it is.

Backups, test calls, uploads, restarts of hosts and deployments that change nothing have no row. A cordon or a purge can lack its row if the \
leader fails just then. A token with a prefix sees only the rows of its functions.

Examples:
  baton audit hello
  baton audit --by ci --since 7d
`;

export function addAuditCommand(program: UserCommand): void {
  program
    .command('audit')
    .description('list who changed what through the API, oldest first')
    .argument('[name]', 'function name, or the name of a token, worker, replica or host that was changed')
    .option('--by <token>', 'show only changes made with the token of this name')
    .option(
      '--since <time>',
      'show only changes since this time, such as 12h or 2030-01-31T08:00:00Z',
      pointInTime('--since', program.terminal),
    )
    .option('-n, --lines <n>', 'show only the last n changes', wholeNumber('-n'))
    .addHelpText('after', HELP)
    .runs(list);
}

async function list(
  context: Context,
  name: string | undefined,
  { by, since, lines }: AuditFlags,
): Promise<void> {
  if (lines === 0) throw usage('-n', '0 would show nothing', 'pass 1 or more, or omit it for all changes');
  const reply = await context.call('listAudit', {
    object: name ?? '',
    token: by ?? '',
    sinceMs: since ?? 0,
    limit: Math.min(lines ?? 0, limits.auditRecords),
  });
  context.rows(reply.rows, columns.map(escaping), 'no matching changes', reply);
  if (reply.full)
    context.progress(`the list keeps ${limits.auditRecords} changes, so older ones may be missing`);
}
