/** Creates and updates the functions of YAML documents: for `apply`, and for `deploy` with a project file. */
import { documentFromWire, type ApiClient, type PutFunctionReply } from '../../api/client/client.ts';
import { inRouteOrder } from '../../api/client/route-order.ts';
import { authorshipOf, type Authorship } from '../authorship.ts';
import type { Context } from '../context.ts';
import { withDefaultConcurrency } from '../default-concurrency.ts';
import { usage } from '../flags.ts';
import type { Described } from '../functions-file.ts';
import { gunicornCapacity } from '../../packaging/python/gunicorn.ts';
import { platformOf } from '../../packaging/images/platform.ts';
import { localPortWarnings } from '../local-ports.ts';
import { missingTargetWarnings } from '../missing-targets.ts';
import { noticesOf } from '../notices.ts';
import { confirmReplacement } from '../origin.ts';
import { placeholderWarnings } from '../placeholders.ts';
import { defaultsOf, deployOptions, prepare, type PackagingFlags, type Prepared } from '../prepare.ts';
import { deploying } from '../progress.ts';
import { confirmStagedSecrets } from '../staged-secrets.ts';
import { confirmRemovals } from '../removed-variables.ts';
import { recall, type RecallOptions } from '../remembered.ts';
import { demandSecrets } from '../required-secrets.ts';
import type { Change } from '../settings.ts';
import { SharedCode } from '../shared-code.ts';
import { regionWarnings, replacedValueWarnings } from '../variable-warnings.ts';
import { oneByOne, tellNotices } from './answers.ts';
import type { CanaryFlags } from './canary.ts';
import { currentFunction, demandRevisions } from './current.ts';
import { withUsableDefaults } from './default-keys.ts';
import { putDocument } from './release.ts';
import { volumeNotices, withKeptVolumes } from '../volumes.ts';

export interface PutFlags extends CanaryFlags {
  readonly trial: boolean;
  readonly yes?: boolean;
  readonly message?: string;
  readonly ifGeneration?: number;
}

export interface Deployed {
  readonly reply: PutFunctionReply;
  readonly described: Described & Partial<Pick<Prepared, 'packaged'>>;
}

export async function prepareAll(
  context: Context,
  described: readonly Described[],
  flags: PackagingFlags,
  options: RecallOptions = {},
): Promise<readonly Prepared[]> {
  demandDistinct(described);
  // A wrong flag is reported even if nothing needs a platform.
  platformOf(flags.platform);
  const prepared: Prepared[] = [];
  const shared = new SharedCode();
  for (const given of described) {
    const one = await recall(context, given, options);
    prepared.push(await prepare(one, deployOptions(context, one, flags), shared));
  }
  for (const { document, packaged } of prepared)
    tellNotices(context, String(document.name), [
      ...noticesOf(document, packaged),
      ...placeholderWarnings(document),
    ]);
  return prepared;
}

/** A second document of one name would replace the first, unless it is another revision of the function. */
function demandDistinct(described: readonly Described[]): void {
  const seen = new Set<unknown>();
  for (const { document, where } of described) {
    if (seen.has(document.name) && !isRouted(document))
      throw usage(`${where}name`, `${document.name} is defined twice`, 'give each function a unique name');
    seen.add(document.name);
  }
}

/**
 * All questions are asked before the first function is changed.
 * @param changes the flags that the documents already include
 */
export async function putFunctions(
  context: Context,
  client: ApiClient,
  listed: readonly Prepared[],
  flags: PutFlags,
  changes: readonly Change[] = [],
): Promise<readonly Deployed[]> {
  const prepared: Prepared[] = [];
  for (const item of await inRouteOrder(client, listed))
    prepared.push(await withLimit(context, client, await withKeptVolumes(client, item, changes)));
  await demandSecrets(client, prepared);
  const names = prepared.map(({ document }) => document.name);
  for (const { document, packaged, path } of prepared)
    tellNotices(context, String(document.name), [
      ...(await localPortWarnings(client, document)),
      ...(await volumeNotices(client, document, path)),
      ...(await replacedValueWarnings(client, document)),
      ...(await missingTargetWarnings(client, document, names)),
      ...(await regionWarnings(client, document, packaged?.implied)),
    ]);
  for (const item of prepared) await demandReplaceable(context, client, item, flags, changes);
  const authorships = new Map<string | undefined, Authorship>();
  const replies = await oneByOne(prepared, 'applied', async (item) => {
    const place = item.path ?? item.base;
    const authorship = authorships.get(place) ?? (await authorshipOf(place, flags.message));
    authorships.set(place, authorship);
    const code = { name: String(item.document.name), packaged: item.packaged };
    return deploying(context, client, code, () => put(context, client, item, flags, authorship));
  });
  return replies.map((reply, i) => ({ reply, described: prepared[i] as Prepared }));
}

async function withLimit(context: Context, client: ApiClient, item: Prepared): Promise<Prepared> {
  if (item.packaged === undefined || gunicornCapacity(item.document, item.path) === undefined) return item;
  const name = String(item.document.name);
  const current = await currentFunction(client, name);
  const { document, notices } = withDefaultConcurrency({
    document: item.document,
    inForce: current?.spec && documentFromWire(current.spec),
    isGiven: item.document['concurrency'] !== undefined,
    path: item.path,
    defaults: defaultsOf(item),
  });
  tellNotices(context, name, notices);
  return { ...item, document };
}

/** Whether the document says which requests the revision gets. */
export function isRouted(document: Readonly<Record<string, unknown>>): boolean {
  return (document['traffic'] ?? document['tag']) !== undefined;
}

async function demandReplaceable(
  context: Context,
  client: ApiClient,
  { document, packaged }: Prepared,
  { yes }: PutFlags,
  changes: readonly Change[],
): Promise<void> {
  const isQuestion = yes !== true && (packaged !== undefined || context.terminal.ask !== undefined);
  if (!isRouted(document) && !isQuestion) return;
  const current = await currentFunction(client, String(document.name));
  if (current === undefined) return;
  if (isRouted(document)) demandRevisions(current);
  if (!isQuestion) return;
  if (packaged !== undefined)
    await confirmReplacement(context, current, { document, origin: packaged.origin });
  await confirmRemovals(context, current, document, changes);
  await confirmStagedSecrets(context, client, current, document);
}

async function put(
  context: Context,
  client: ApiClient,
  { document, packaged, wsgi }: Prepared,
  { trial, ifGeneration, canary, step, wait }: PutFlags,
  authorship: Authorship,
): Promise<PutFunctionReply> {
  const options = {
    ifGeneration,
    trial,
    canary,
    stepMs: step,
    waits: wait !== false,
    ...authorship,
    packaged,
    ...(packaged && { origin: packaged.origin }),
  };
  const sent = await withUsableDefaults(context, client, document, wsgi);
  return putDocument(context, client, sent, options);
}
