/**
 * Predicts the facts about a function's code for `--plan` (shown-plan.ts), without building or packaging it:
 * the runtime, the command, and the facts that imply further keys, such as a Lambda handler. A build may show
 * more.
 */
import { join } from 'node:path';
import { hasSteps } from '../builds/step.ts';
import type { Implied } from '../formats/keys.ts';
import { moduleHandler } from '../formats/lambda-handler.ts';
import { program, type ProjectPlan, type Start } from './kind.ts';
import { resultOf } from './outputs.ts';
import type { Project } from './project.ts';

export interface Foreseen {
  readonly keys: { readonly runtime: string; readonly command: readonly string[] };
  readonly implied: Implied;
}

export async function foreseenInProject(project: Project, plan: ProjectPlan): Promise<Foreseen> {
  const { output, kind, steps } = plan;
  if (output.type === 'lambda') return foreseenIn({ ...program([]), lambda: output.handler });
  if (kind === 'lambda') return foreseenIn({ ...program([]), lambda: '' });
  if (output.type === 'module' && project.has(output.file))
    return foreseenIn({ kind: 'module', entry: join(project.directory, output.file) });
  const start = hasSteps(steps) ? program([plan.start]) : (await resultOf(plan, project, undefined)).start;
  if (start.kind === 'image' || output.type === 'image')
    return { keys: { runtime: 'image', command: [] }, implied: {} };
  return foreseenIn(start);
}

export async function foreseenIn(start: Start): Promise<Foreseen> {
  if (start.kind === 'program') {
    const { command, lambda: handler, hasSessions = false } = start;
    return {
      keys: { runtime: 'program', command },
      implied: { handler, isLambda: handler !== undefined, hasSessions },
    };
  }
  const keys = { runtime: 'javascript', command: [] };
  if (start.kind === 'site') return { keys, implied: {} };
  if (start.worker !== undefined) {
    const { schedules, config } = start.worker;
    return { keys, implied: { schedules, variables: config.variables } };
  }
  const handler = start.lambda ?? (await moduleHandler(start.entry))?.name;
  return { keys, implied: { handler, isLambda: handler !== undefined } };
}
