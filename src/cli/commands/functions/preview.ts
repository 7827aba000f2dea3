/** `baton preview list|delete` (docs/functions/ci.md#previews). */
import type { ApiClient } from '../../../api/client/client.ts';
import type { Preview } from '../../../api/client/preview-document.ts';
import { BatonError, isBatonError } from '../../../lib/errors.ts';
import { isLabel } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import type { Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';
import { oneByOne, warnLaggards } from './answers.ts';
import { deleteUndeployedSecrets } from '../../deploy/preview/preview-secrets.ts';

const HELP = `
A preview's name has a-z, 0-9 and -, and is neither a number nor a tag of one of its functions. FUNCTION--PREVIEW may have 63 characters. The variable BATON_PREVIEW holds the name. Responses get X-Robots-Tag: noindex, unless the function sets that header.

Without a baton.yaml, repeat your flags in each deployment. A preview keeps none, and takes none from production.

The deployment replaces production's hosts, and lists the keys that it changes:
  shop.example.com         pr-12.shop.example.com
  *.example.com            *.pr-12.example.com
  shop.fn.example.com      shop--pr-12.fn.example.com
  HOST:8080/function/shop  HOST:8080/function/shop--pr-12

It does so in routes, env, command, args, build, release, processes, cors.origins, jwt and a Worker's vars. So a preview expects JWTs for an audience of its own. To leave a host as it is, pass --keep-host.

Mail addresses, cookie domains, URLs such as postgres://, secrets and files are not changed. With a baton.yaml, neither are the values of your flags. The deployment warns of a key that still leads to a route of production.

Calls through BATON_URL, onSuccess and onFailure go to the preview's function of that name, or get 404 if it has none. That function sees a caller such as shop--pr-12, which the name shop in its key callers admits. --allow-call does not apply during a function's first trial, so pass --no-trial if it makes the call while it starts.

To set a secret that the project does not list, run baton secret set FUNCTION--PREVIEW KEY. --inherit-secret copies production's value again in each deployment that has the flag.

--expires may be up to 365d. At that time the functions are deleted with their secrets, keys and waiting calls. A function that you remove from the project keeps its earlier expiry.

With --json, baton deploy prints urls, routeUrls and preview.expiresMs for each function.

Examples:
  baton deploy --preview pr-12 --expires 7d
  baton preview list
  baton preview delete pr-12
`;

interface Row {
  readonly name: string;
  readonly functions: readonly string[];
  /** Of the function that expires first. */
  readonly expiresMs: number;
}

/** `2031-05-17 09:30:00 UTC` */
export const timeText = (ms: number): string =>
  `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

const columns: readonly Column<Row>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'EXPIRES', value: ({ expiresMs }) => timeText(expiresMs) },
  { title: 'FUNCTIONS', value: ({ functions }) => functions.join(', ') },
];

export function addPreviewCommands(program: UserCommand): void {
  const preview = program
    .command('preview')
    .description('list and delete the previews of baton deploy --preview')
    .addHelpText('after', HELP);
  preview
    .command('list')
    .alias('ls')
    .description('list previews with their functions and their expiry')
    .runs(async (context) => {
      const rows = await context.withClient(previewsOf);
      context.rows(rows, columns, 'no previews; create one: baton deploy --preview NAME', { rows });
    });
  preview
    .command('delete')
    .description('delete the functions of a preview, with their secrets and keys')
    .argument('<preview>', 'preview name')
    .option(
      '--if-exists',
      'succeed if there is no such preview, as after its expiry or during its first build',
    )
    .runs(remove);
}

async function previewsOf(client: ApiClient): Promise<readonly Row[]> {
  const rows = new Map<string, Row>();
  for (const fn of (await client.call('listFunctions', { brief: true })).rows) {
    const preview = fn.spec?.settings?.['preview'] as Preview | undefined;
    if (preview === undefined) continue;
    const { name } = preview;
    const { functions = [], expiresMs = Infinity } = rows.get(name) ?? {};
    rows.set(name, {
      name,
      functions: [...functions, fn.name],
      expiresMs: Math.min(expiresMs, preview.expiresMs),
    });
  }
  return [...rows.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

async function remove(
  context: Context,
  name: string,
  { ifExists = false }: { ifExists?: boolean },
): Promise<void> {
  context.takeOrder();
  const removed = await context.withClient(async (client) => {
    const members = async (): Promise<readonly string[]> =>
      (await previewsOf(client)).find((row) => row.name === name)?.functions ?? [];
    const deleteSecrets = async (): Promise<number> =>
      deleteUndeployedSecrets(client, await secretsOf(client, name));
    // The cluster does not know of a first build, so the deletion is recorded even if nothing is found.
    await close(context, client, name);
    if (!ifExists && (await members()).length === 0 && (await deleteSecrets()) === 0)
      throw new BatonError('not-found', `no preview ${JSON.stringify(name)}`, {
        hint: 'if it is still building, it will not be deployed; baton preview list shows the previews, and --if-exists makes this no error',
      });
    const replies = await oneByOne(
      (await members()).map((member) => ({ member, where: '' })),
      'deleted',
      async ({ member }) => {
        const reply = await client
          .deleteFunction(member, undefined, context.begunAt)
          .catch((error: unknown) => {
            // It has expired meanwhile.
            if (!isBatonError(error, 'not-found')) throw error;
          });
        const laggards = reply?.laggards ?? [];
        warnLaggards(context, member, laggards);
        return { name: member, laggards };
      },
    );
    await deleteSecrets();
    return replies;
  });
  const functions = removed.map((one) => one.name);
  const laggards = [...new Set(removed.flatMap((one) => one.laggards))];
  context.value({ name, functions, ...(laggards.length > 0 && { laggards }) }, () =>
    functions.map((one) => `deleted ${one}\n`).join(''),
  );
}

/** From now on, a deployment that began earlier creates no function of the preview. */
async function close({ begunAt }: Context, client: ApiClient, name: string): Promise<void> {
  // No preview has such a name. Without a place in the order, the token may delete nothing.
  if (!isLabel(name) || begunAt === undefined) return;
  await client.mutate('closePreview', { name, begunAt });
}

async function secretsOf(
  client: ApiClient,
  preview: string,
): Promise<readonly { name: string; key: string }[]> {
  const { rows } = await client.call('listSecrets', { name: '' });
  const left = rows.filter((row) => row.name.endsWith(`--${preview}`));
  return [...new Map(left.map((row) => [`${row.name} ${row.key}`, row])).values()];
}
