/** Puts code that no project file describes: settings in force stay as they are unless a flag changes them. */
import { relative } from 'node:path';
import {
  documentFromWire,
  type ApiClient,
  type FunctionMessage,
  type PutFunctionReply,
} from '../../api/client/client.ts';
import { parseFunctionDocument } from '../../api/resources/spec.ts';
import { isBatonError } from '../../lib/errors.ts';
import { INTERPRETER_DIRECTORY } from '../../lib/formats.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { authorshipOf } from '../authorship.ts';
import { closedNotices } from '../closed-functions.ts';
import type { Context } from '../context.ts';
import { withDefaultConcurrency } from '../default-concurrency.ts';
import { demandRepeatedKeys, withImplied, withoutFormatKeys } from '../format-keys.ts';
import { localPortWarnings } from '../local-ports.ts';
import { missingTargetWarnings } from '../missing-targets.ts';
import { noticesOf } from '../notices.ts';
import { regionWarnings, replacedValueWarnings } from '../variable-warnings.ts';
import { confirmReplacement } from '../origin.ts';
import type { Packaged } from '../../packaging/packaged.ts';
import { namesApp, variableFiles, variableValues } from '../../packaging/files/variable-files.ts';
import { shellWord } from '../../packaging/files/source.ts';
import { hasWsgiDefault, wsgiDefaults } from '../../packaging/python/wsgi.ts';
import { defaultsKey, type ChosenDefaults } from '../function-defaults.ts';
import { withTasks } from '../process-keys.ts';
import { deploying } from '../progress.ts';
import { changedSettings, inheritedKeys, type Change } from '../settings.ts';
import { confirmStagedSecrets } from '../staged-secrets.ts';
import { printable } from '../terminal.ts';
import { tellNotices } from './answers.ts';
import { currentFunction, demandRevisions } from './current.ts';
import { removalNotices, withUsableDefaults } from './default-keys.ts';
import { isRouted, type PutFlags } from './put-functions.ts';
import { putDocument, type Deployment } from './release.ts';
import { volumeNotices } from '../volumes.ts';

/** Attempts if other clients change the function at the same time. */
const MAX_ATTEMPTS = 5;

export interface Wanted {
  readonly name: FunctionName;
  readonly changes: readonly Change[];
  readonly packaged: Packaged;
  /** What was packaged; undefined: an image. */
  readonly path: string | undefined;
  /** Packages it again, for these variables; undefined: an image. */
  readonly packageWith?: (env: unknown) => Promise<Packaged>;
  /** The value of that key of the revision. */
  readonly packaging?: string | undefined;
  readonly defaults: ChosenDefaults;
  readonly command: readonly string[];
  readonly flags: PutFlags;
}

interface Put {
  readonly reply: PutFunctionReply;
  readonly document: Readonly<Record<string, unknown>>;
}

/** Changes only the generation that was read. If another client changed the function meanwhile, reads it again. */
export async function putCode(context: Context, client: ApiClient, wanted: Wanted): Promise<Put> {
  const { name, flags } = wanted;
  const authorship = await authorshipOf(wanted.path, flags.message);
  const deployment: Deployment = {};
  for (let attempt = 1; ; attempt++) {
    const current = await currentFunction(client, name);
    const generation = current?.generation ?? 0;
    const { ifGeneration = generation } = flags;
    const packaged = await withVariableFiles(wanted, documentOf(wanted, current)['env']);
    const { origin } = packaged;
    const { document: written, notices } = withDefaultConcurrency({
      document: documentOf({ ...wanted, packaged }, current),
      inForce: current?.spec && documentFromWire(current.spec),
      isGiven: isGiven(wanted.changes, 'concurrency') || packaged.implied?.isLambda === true,
      path: wanted.path,
      defaults: wanted.defaults,
    });
    const document = await withUsableDefaults(
      context,
      client,
      written,
      wsgiDefaults(written, packaged, wanted.path),
    );
    if (attempt === 1)
      tellNotices(context, name, [
        ...noticesOf(document, packaged),
        ...notices,
        ...accessNotices(wanted, document),
        ...removalNotices(current, document),
        ...(await localPortWarnings(client, document)),
        ...(await volumeNotices(client, document, wanted.path)),
        ...(await replacedValueWarnings(client, document)),
        ...(await missingTargetWarnings(client, document)),
        ...(await regionWarnings(client, document, packaged.implied)),
      ]);
    // With another --if-generation the cluster refuses the request, so there is no need to ask.
    if (flags.yes !== true && current !== undefined && ifGeneration === generation) {
      await confirmReplacement(context, current, { document, origin });
      await confirmStagedSecrets(context, client, current, document);
    }
    try {
      const put = {
        ifGeneration,
        trial: flags.trial,
        origin,
        canary: flags.canary,
        stepMs: flags.step,
        waits: flags.wait !== false,
        packaged,
        ...authorship,
      };
      const reply = await deploying(context, client, { name, packaged }, () =>
        putDocument(context, client, document, put, deployment),
      );
      return { reply, document };
    } catch (error) {
      const isOvertaken = isBatonError(error, 'conflict') && error.fields['path'] === 'ifGeneration';
      if (!isOvertaken || flags.ifGeneration !== undefined || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}

/** Packages the code again if its variables name files: those of an earlier deployment are known only now. */
async function withVariableFiles({ packaged, packageWith }: Wanted, env: unknown): Promise<Packaged> {
  const mayMove = packaged.keys.runtime === 'program' && variableValues(env).some(namesApp);
  if (packaged.isBuilt === true || (variableFiles(env).length === 0 && !mayMove)) return packaged;
  return (await packageWith?.(env)) ?? packaged;
}

function accessNotices(
  { name, path = '.', packaged, changes }: Wanted,
  { access }: Put['document'],
): readonly string[] {
  if (packaged.closedBecause === undefined || isGiven(changes, 'access')) return [];
  const again = `baton deploy ${shellWord(relative('.', path) || '.')} --name ${name}`;
  return closedNotices(name, packaged.closedBecause, access, again).map(printable);
}

function isGiven(changes: readonly Change[], key: string): boolean {
  return changes.some((one) => one.key === key && one.value !== undefined);
}

/** @throws BatonError `invalid-argument` that names the key */
function documentOf(
  { name, changes, packaged, packaging, defaults, command }: Wanted,
  current: FunctionMessage | undefined,
): Record<string, unknown> {
  const inForce = current?.spec && inheritedKeys(current.spec);
  // Earlier arguments belong to an image's earlier command.
  if (command.length > 0 || packaged.keys.runtime !== 'image') delete inForce?.['args'];
  if (packaged.keys.runtime !== 'image') delete inForce?.['user'];
  // That Node is in the earlier artifact.
  if (String(inForce?.['interpreter']).startsWith(INTERPRETER_DIRECTORY)) delete inForce?.['interpreter'];
  if (inForce !== undefined && hasWsgiDefault(inForce, packaged.keys.runtime))
    delete inForce['bufferBodyMiB'];
  if (inForce?.['packaging'] === undefined) demandRepeatedKeys(inForce, packaged.keys, changes);
  const changed = withTasks(withoutFormatKeys(changedSettings(inForce, changes)), packaged.tasks);
  const document: Record<string, unknown> = {
    ...withImplied(changed, packaged.implied, (key) => isGiven(changes, key)),
    name,
    ...packaged.keys,
    packaging,
    ...defaultsKey(defaults, packaging),
  };
  if (current === undefined && packaged.closedBecause !== undefined) document['access'] ??= 'internal';
  if (current !== undefined && isRouted(document)) demandRevisions(current);
  parseFunctionDocument(document);
  return document;
}
