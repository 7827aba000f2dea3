/**
 * Stops a deployment in which a guess would change the kind of a deployed function, for example from a server
 * to a static site. The user must then choose with `--kind`. table.ts checks this after detection, and
 * outputs.ts if only the build shows the kind.
 *
 * A new declaration, such as a Procfile, is no guess. It changes the stored kind without a question, unless a
 * flag had chosen the earlier kind.
 */
import { BatonError } from '../../lib/errors.ts';
import type { Finding } from './kind.ts';
import type { Deployed, Project } from './project.ts';

/**
 * Refuses a finding that would change the deployed kind unasked.
 * @throws BatonError `conflict` that names the flag for either kind
 */
export function demandSameKind(project: Project, { kind, reason, isDeclared }: Finding): void {
  const { deployed, kind: asked } = project.request;
  if (deployed === undefined || asked !== undefined || kind === undefined) return;
  const before = deployed.kind ?? kindOfOlderRevision(project, deployed, kind);
  if (before === undefined || before === kind) return;
  // A flag outranks the project's declarations, so these do not replace it unasked.
  const wasAsked = deployed.wasAsked || (deployed.kind === undefined && before === 'dockerfile');
  if (isDeclared === true && !wasAsked) return;
  const keep = before === 'server' ? 'its present kind with --kind' : `it with --kind ${before}`;
  throw new BatonError(
    'conflict',
    `${project.shown}: the deployed function is of the kind ${before}, and this deployment would change it to ${kind}, because ${reason}`,
    { fields: { path: 'kind' }, hint: `confirm the change with --kind ${kind}, or keep ${keep}` },
  );
}

/**
 * Infers the kind of a revision that stores none, but only for the two changes that do harm: from a
 * Dockerfile to anything else, and from code to a site.
 */
function kindOfOlderRevision(project: Project, { runtime }: Deployed, next: string): string | undefined {
  if (runtime === 'image') return project.has('Dockerfile') ? 'dockerfile' : undefined;
  if (next !== 'site' || runtime === 'adapter') return undefined;
  return runtime === 'javascript' ? 'module' : 'server';
}
