/** `baton deploy --plan` prints how each function would be built and started. */
import { isBatonError } from '../../lib/errors.ts';
import type { Surroundings } from '../../packaging/kinds/project.ts';
import type { ShownPlan } from '../../packaging/package-path.ts';
import type { Context } from '../context.ts';
import type { Described } from '../functions-file.ts';
import { importedPlan, importedPlanLines, type ImportedPlan } from '../lambda-project/member.ts';
import { deployOptions, pathRequest } from '../prepare.ts';
import { recall } from '../remembered.ts';
import type { Change } from '../settings.ts';
import { localSurroundings } from '../surroundings.ts';
import { printable } from '../terminal.ts';
import { functionName } from '../../lib/ids.ts';

/** The last two parameters are those of `clusterSurroundings`. */
export async function printPlans(
  context: Context,
  functions: readonly Described[],
  platform: string | undefined,
  changes?: readonly Change[],
): Promise<void> {
  const { planLines, planOf } = await import('../../packaging/package-path.ts');
  const { GATEWAY_PLAN } = await import('../../packaging/formats/gateway.ts');
  const rows: (ShownPlan & { readonly name: string; readonly lambda?: ImportedPlan })[] = [];
  for (const given of functions) {
    functionName(given.document.name ?? '', `${given.where}name`);
    const described = await recall(context, given, { changes, isPlan: true });
    const { document, path } = described;
    const name = String(document.name);
    if (path === undefined) {
      context.progress(`${name}: an image or an uploaded artifact has no plan`);
      continue;
    }
    const options = deployOptions(context, described, { platform }, changes);
    const surroundings = (): Promise<Surroundings> =>
      options.surroundings().catch((error: unknown) => {
        if (!isBatonError(error, 'not-found') && !isBatonError(error, 'unavailable')) throw error;
        context.progress(`${name}: no cluster answers, so the plan is for workers like this machine`);
        return localSurroundings(document, platform);
      });
    const facts = described.imported?.facts;
    const plan = facts?.isGateway
      ? GATEWAY_PLAN
      : await planOf(pathRequest(described, path, { surroundings }));
    rows.push({ name, ...plan, ...(facts && { lambda: importedPlan(document, facts) }) });
  }
  const text = rows
    .map((row) => {
      const lines = [...planLines(row), ...(row.lambda ? importedPlanLines(row.lambda) : [])];
      return `${row.name}: ${lines.map(printable).join('\n')}\n`;
    })
    .join('');
  context.value({ rows }, () => text);
}
