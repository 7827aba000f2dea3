/** `baton deploy --plan` prints how each function would be built and started, and where its keys come from. */
import { isBatonError } from '../../lib/errors.ts';
import { functionName } from '../../lib/ids.ts';
import type { Surroundings } from '../../packaging/kinds/project.ts';
import type { ShownPlan } from '../../packaging/package-path.ts';
import type { Context } from '../context.ts';
import { usage } from '../flags.ts';
import type { Described } from '../functions-file.ts';
import { importedPlan, importedPlanLines } from '../lambda-project/member.ts';
import { accessNotices, detectedIn, withLayers } from '../layers/described.ts';
import type { Detected } from '../layers/detected.ts';
import { shownSources, sourceLines } from '../layers/shown-sources.ts';
import { deployOptions, pathRequest } from '../prepare.ts';
import type { Overrides } from '../project.ts';
import { recall } from '../remembered.ts';
import type { Change } from '../settings.ts';
import { localSurroundings } from '../surroundings.ts';
import { printable } from '../terminal.ts';
import { tellNotices } from './answers.ts';
import type { DeployFlags } from './deploy-flags.ts';
import { describePreview } from './deploy-preview.ts';
import { describeTarget } from './deploy-targets.ts';

export async function printPlans(
  context: Context,
  path: string | undefined,
  overrides: Overrides,
  flags: DeployFlags,
): Promise<void> {
  if (flags.image !== undefined)
    throw usage('--plan', 'an image has no plan', 'remove --plan, or give a directory instead of --image');
  const { planLines } = await import('../../packaging/package-path.ts');
  const preview = await plannedPreview(context, path, overrides, flags);
  const { functions } = preview ?? (await describeTarget(context, path, overrides, flags));
  const rows: object[] = [];
  let text = '';
  for (const given of functions) {
    const name = functionName(given.document.name ?? '', `${given.where}name`);
    const changes = given.base === undefined && preview === undefined ? overrides.changes : undefined;
    const described = await recall(context, given, { changes, isPlan: true });
    if (described.path === undefined) {
      context.progress(`${name}: an image or an uploaded artifact has no plan`);
      continue;
    }
    const { plan, detected } = await planned(context, described, described.path, flags, changes);
    const layered = withLayers(described, { detected });
    const one = (await preview?.separated(layered)) ?? layered;
    tellNotices(context, name, accessNotices(one));
    const lambda = described.imported && importedPlan(described.document, described.imported.facts);
    rows.push({ name, ...plan, ...(lambda && { lambda }), sources: shownSources(one) });
    const lines = [...planLines(plan), ...(lambda ? importedPlanLines(lambda) : []), ...sourceLines(one)];
    text += `${name}: ${lines.map(printable).join('\n')}\n`;
  }
  context.value({ rows }, () => text);
}

const isNoCluster = (error: unknown): boolean =>
  isBatonError(error, 'not-found') || isBatonError(error, 'unavailable');

async function plannedPreview(
  context: Context,
  path: string | undefined,
  overrides: Overrides,
  flags: DeployFlags,
): Promise<Awaited<ReturnType<typeof describePreview>> | undefined> {
  if (flags.preview === undefined) return undefined;
  try {
    return await describePreview(context, flags.preview, path, overrides, flags);
  } catch (error) {
    if (!isNoCluster(error)) throw error;
    context.progress('no cluster answers, so the plan lacks the keys of the preview');
    return undefined;
  }
}

/** @param changes as for `clusterSurroundings` */
async function planned(
  context: Context,
  described: Described,
  path: string,
  { platform }: DeployFlags,
  changes: readonly Change[] | undefined,
): Promise<{ readonly plan: ShownPlan; readonly detected?: Detected }> {
  const { plannedCode, planOf } = await import('../../packaging/package-path.ts');
  const { GATEWAY_PLAN } = await import('../../packaging/formats/gateway.ts');
  const { document, imported } = described;
  if (imported?.facts.isGateway === true) return { plan: GATEWAY_PLAN };
  const options = deployOptions(context, described, { platform }, changes);
  let found: Promise<Surroundings> | undefined;
  const surroundings = (): Promise<Surroundings> =>
    (found ??= options.surroundings().catch((error: unknown) => {
      if (!isNoCluster(error)) throw error;
      context.progress(`${document.name}: no cluster answers, so the plan is for workers like this machine`);
      return localSurroundings(document, platform);
    }));
  const request = pathRequest(described, path, { surroundings });
  return { plan: await planOf(request), detected: detectedIn(described, await plannedCode(request)) };
}
