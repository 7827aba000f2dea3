/**
 * Reads the functions that earlier deployments of a Lambda project (a SAM template or serverless.yml) have
 * left in the cluster. Each of them stores facts about its project in an environment variable
 * (`PROJECT_VARIABLE`), such as its routes and the keys that the project's file declared. import.ts needs
 * those facts to describe the next deployment.
 */
import type { ApiClient, FunctionMessage } from '../../../api/client/client.ts';
import { isBatonError } from '../../../lib/errors.ts';
import { PROJECT_VARIABLE, projectFactsIn, type ProjectFacts } from '../../../lib/formats.ts';
import { currentFunction, readName, type Deleted } from '../../commands/functions/current.ts';
import type { Context } from '../../context.ts';
import { storedOf, type Stored } from '../layers/stored.ts';
import { keysAtDeployment } from '../project/required-secrets.ts';

/** A deployed function. `Stored` contributes its keys. */
export interface Existing extends Stored {
  /** The stored facts about its project. They are undefined if the function is not from a Lambda project. */
  readonly facts: ProjectFacts | undefined;
  /** The names of its secrets. */
  readonly secrets: readonly string[];
  /** The number of each tag's revision. */
  readonly tags?: Readonly<Record<string, number>> | undefined;
}

/** Reads a deployed function by its name. The result is undefined for a new function. */
export interface LookUp {
  (name: string): Promise<Existing | undefined>;
  /** Reads the deleted function whose access a new function of this name keeps. */
  readonly deleted?: ((name: string) => Promise<Deleted | undefined>) | undefined;
}

/**
 * Returns a `LookUp` that asks the cluster. With `--plan`, an unreachable cluster counts as having no
 * function.
 */
export function lookUpIn(
  context: Context,
  flags: { readonly replica?: string; readonly plan?: boolean },
): LookUp {
  const reading =
    <Found>(read: (client: ApiClient, name: string) => Promise<Found | undefined>) =>
    (name: string): Promise<Found | undefined> =>
      context
        .withClient((client) => client.readAhead([name]).then(() => read(client, name)), flags.replica)
        .catch((error: unknown) => {
          // Without a cluster, a mistake in the file is still reported first, and a plan is still shown.
          const isAbsent = isBatonError(error, 'not-found') || isBatonError(error, 'forbidden');
          if (isAbsent || (flags.plan === true && isBatonError(error, 'unavailable'))) return undefined;
          throw error;
        });
  const deleted = reading(async (client, name) => (await readName(client, name)).deleted);
  return Object.assign(reading(existingOf), { deleted });
}

async function existingOf(client: ApiClient, name: string): Promise<Existing | undefined> {
  const current = await currentFunction(client, name);
  const stored = storedOf(current);
  if (stored === undefined) return undefined;
  const secrets = await keysAtDeployment(client, name);
  return { ...stored, facts: factsOf(current?.spec?.env), secrets, tags: current?.tags };
}

/**
 * Returns the name of a function's Lambda project. The result is undefined if the function has none, or is a
 * preview, a temporary copy beside production.
 */
export function projectOf({ spec }: Pick<FunctionMessage, 'spec'>): string | undefined {
  return spec?.settings?.['preview'] === undefined ? factsOf(spec?.env)?.name : undefined;
}

/** Returns the names of a project's deployed functions, without their previews. */
export async function deployedNames(client: ApiClient, project: string): Promise<readonly string[]> {
  const { rows } = await client.call('listFunctions', { project });
  return rows.map(({ name }) => name);
}

function factsOf(env: Readonly<Record<string, string>> = {}): ProjectFacts | undefined {
  return projectFactsIn(env[PROJECT_VARIABLE]);
}
