/** `baton deploy --preview` deploys a project, or one function, beside production (docs/functions/previews.md). */
import { resolve } from 'node:path';
import type { ApiClient } from '../../api/client/client.ts';
import {
  nameInPreview,
  previewDocument,
  previewName,
  type Preview,
} from '../../api/client/preview-document.ts';
import { functionName } from '../../lib/ids.ts';
import type { BuildKeys } from '../../packaging/kinds/project.ts';
import { taskLabel } from '../../packaging/tasks/commands.ts';
import type { Context } from '../context.ts';
import { defaultName, imageFunctionName } from '../default-name.ts';
import { collect, duration, usage } from '../flags.ts';
import { functionsIn, type Described } from '../functions-file.ts';
import { lookUpIn, type LookUp } from '../lambda-project/existing.ts';
import { importProject } from '../lambda-project/import.ts';
import type { Prepared } from '../prepare.ts';
import { processesOf } from '../process-keys.ts';
import { overridden, projectFunctions, targetOf, type Overrides } from '../project.ts';
import type { Change } from '../settings.ts';
import type { UserCommand } from '../user-command.ts';
import { currentFunction } from './current.ts';
import { moveHosts, previewHostsOf } from './preview-hosts.ts';
import { timeText } from './preview.ts';
import { secretValues, withSecrets, type Member } from './preview-secrets.ts';
import { prepareAll, putFunctions, type Deployed, type PutFlags } from './put-functions.ts';

const DAY_MS = 86_400_000;
const DEFAULT_DAYS = 7;
const MAX_DAYS = 365;

export interface PreviewFlags {
  readonly preview?: string;
  readonly expires?: number;
  readonly inheritSecret?: readonly string[];
  readonly allowCall?: readonly string[];
  readonly keepHost?: readonly string[];
  readonly withRelease?: boolean;
  readonly withProcesses?: boolean;
}

interface Flags extends PreviewFlags, PutFlags {
  readonly image?: string;
  readonly platform?: string;
  readonly replica?: string;
  readonly envFile?: readonly string[];
}

type Move = (original: string, document: Described['document']) => Described['document'];

export function addPreviewOptions(command: UserCommand): void {
  command
    .optionsGroup('Preview:')
    .option(
      '--preview <name>',
      'deploy beside production as FUNCTION--NAME, without its secrets and triggers',
      previewName,
    )
    .option(
      '--expires <time>',
      `delete the preview this long after the deployment (default: ${DEFAULT_DAYS}d, or its present expiry if that is later)`,
      lifetime,
    )
    .option('--inherit-secret <key>', 'copy this secret of production to the preview; repeatable', collect)
    .option('--allow-call <function>', 'let the preview call this function outside it; repeatable', collect)
    .option(
      '--keep-host <host>',
      'leave this host of production in the settings of the preview; repeatable',
      collect,
    )
    .option('--with-release', 'run the release command in the preview, which may share production’s database')
    .option('--with-processes', 'start the background processes in the preview');
}

function lifetime(text: string): number {
  const ms = duration('--expires')(text);
  if (ms >= 1_000 && ms <= MAX_DAYS * DAY_MS) return Math.ceil(ms);
  throw usage('--expires', `${text} is out of range`, `use a duration from 1s to ${MAX_DAYS}d`);
}

/** @throws BatonError `invalid-argument` for a flag that would have no effect */
export function demandPreviewFlags(flags: PreviewFlags): void {
  const { preview, expires, inheritSecret, allowCall, keepHost } = flags;
  const given = Object.entries({
    '--expires': expires,
    '--inherit-secret': inheritSecret,
    '--allow-call': allowCall,
    '--keep-host': keepHost,
    '--with-release': flags.withRelease,
    '--with-processes': flags.withProcesses,
  });
  const [flag] = given.find(([, value]) => value !== undefined) ?? [];
  if (preview === undefined && flag !== undefined) throw usage(flag, 'needs --preview', 'add --preview NAME');
  for (const name of allowCall ?? []) functionName(name, '--allow-call');
  for (const host of keepHost ?? [])
    if (!/^[^\s/:,]+$/.test(host))
      throw usage(
        '--keep-host',
        `${JSON.stringify(host)} is not a host`,
        'write one name, such as auth.example.com',
      );
}

export async function deployPreview(
  context: Context,
  name: string,
  path: string | undefined,
  overrides: Overrides,
  flags: Flags,
): Promise<readonly Deployed[]> {
  const { functions, all, values } = await describe(context, path, overrides, flags);
  for (const { document } of functions) nameInPreview(String(document.name), name);
  const hosts = await context.withClient(
    (client) => previewHostsOf(client, name, [...all, ...functions], flags.keepHost ?? []),
    flags.replica,
  );
  // Beside a project file, flags are meant for the preview. Without one, they repeat production's settings.
  const literal = new Set(all.length === 0 ? [] : overrides.changes.map(keyOf));
  const move: Move = (original, document) =>
    moveHosts(context, nameInPreview(original, name), document, hosts, literal);
  // Before the build, which may write variables into pages.
  const moved = functions.map((one) => {
    const original = String(one.document.name);
    const buildKeys = move(original, { ...one.buildKeys }) as BuildKeys;
    return { ...one, document: move(original, one.document), ...(one.buildKeys && { buildKeys }) };
  });
  const prepared = await prepareAll(context, moved, flags, {
    changes: overrides.changes,
    replica: flags.replica,
    isComplete: true,
  });
  return context.withClient(async (client) => {
    const preview: Preview = {
      name,
      expiresMs:
        flags.expires === undefined
          ? await defaultExpiry(client, name, functions)
          : Date.now() + flags.expires,
      ...(flags.allowCall && { allowCalls: flags.allowCall }),
    };
    const members: Member[] = [];
    for (const one of prepared) {
      const member = await memberOf(context, client, one, preview, move);
      members.push({ ...member, document: withAskedCommands(context, member.document, flags) });
    }
    const secrets = { values, inherited: flags.inheritSecret ?? [] };
    const deployed = await withSecrets(context, client, members, secrets, () =>
      putFunctions(context, client, members, flags, overrides.changes),
    );
    context.progress(
      `preview ${name} expires on ${timeText(preview.expiresMs)}; baton preview delete ${name} removes it now`,
    );
    return deployed;
  }, flags.replica);
}

/** An omitted flag never shortens the life of a preview. */
async function defaultExpiry(
  client: ApiClient,
  name: string,
  functions: readonly Described[],
): Promise<number> {
  let expiresMs = Date.now() + DEFAULT_DAYS * DAY_MS;
  for (const { document } of functions) {
    const current = await currentFunction(client, nameInPreview(String(document.name), name));
    const stored = current?.spec?.settings?.['preview'] as Preview | undefined;
    expiresMs = Math.max(expiresMs, stored?.expiresMs ?? 0);
  }
  return expiresMs;
}

/** A preview may share production's database and queues. */
function withAskedCommands(
  context: Context,
  given: Described['document'],
  { withRelease = false, withProcesses = false }: PreviewFlags,
): Described['document'] {
  const document: Record<string, unknown> = { ...given };
  const processes = withProcesses ? [] : Object.entries(processesOf(given));
  const left = processes.map(([name]) => taskLabel(name));
  const flags = processes.length > 0 ? ['--with-processes'] : [];
  // A function without a web process must have another one.
  const stopped = given['web'] === false ? processes.map(([name, one]) => [name, { ...one, count: 0 }]) : [];
  if (processes.length > 0)
    document['processes'] = stopped.length > 0 ? Object.fromEntries(stopped) : undefined;
  if (!withRelease && given['release'] !== undefined) {
    delete document['release'];
    left.unshift('the release command');
    flags.unshift('--with-release');
  }
  if (left.length > 0)
    context.progress(
      `${given.name}: left out of the preview: ${left.join(', ')}; to run them, add ${flags.join(' ')}`,
    );
  return document;
}

const keyOf = ({ key, inner }: Change): string => (inner === undefined ? key : `${key}.${inner}`);

/** Variables of flags apply to all functions. Those that the project lists as secrets become secrets. */
async function describe(
  context: Context,
  path: string | undefined,
  given: Overrides,
  flags: Flags,
): Promise<{
  functions: readonly Described[];
  all: readonly Described[];
  values: ReadonlyMap<string, string>;
}> {
  const { image, envFile = [] } = flags;
  if (given.changes.some(({ key }) => key === 'triggers'))
    throw usage(
      '--set',
      'a preview has no triggers',
      'omit triggers, and call the function with baton invoke',
    );
  if (image !== undefined && path !== undefined)
    throw usage(
      '--image',
      `cannot be combined with the path ${path}`,
      'remove the path; put a command after --',
    );
  const withFiles = (one: Described): Described => ({
    ...one,
    settingFiles: [...(one.settingFiles ?? []), ...envFile],
  });
  const imported =
    image === undefined
      ? await importProject(path, given, withoutSettings(lookUpIn(context, flags)))
      : undefined;
  if (imported !== undefined) {
    for (const line of imported.notices) context.progress(line);
    return { functions: imported.functions.map(withFiles), all: imported.functions, values: new Map() };
  }
  const target = image === undefined ? targetOf(path) : undefined;
  const all = target?.kind === 'project' ? await functionsIn(target.file) : [];
  const values = secretValues(all, given.changes);
  const changes = given.changes
    .filter(({ key, inner = '' }) => key !== 'env' || !values.has(inner))
    .map((change) => (change.key === 'env' ? { ...change, isShared: true as const } : change));
  const overrides = { ...given, changes };
  const functions =
    target?.kind === 'project'
      ? await projectFunctions(target.file, overrides)
      : [overridden(withoutFile(target?.path, image ?? '', given.name), overrides)];
  return {
    functions: functions.map(withFiles),
    all,
    values,
  };
}

/** A preview gets production's access, but none of the variables and settings that flags have given production. */
function withoutSettings(lookUp: LookUp): LookUp {
  return async (name) => {
    const existing = await lookUp(name);
    const { access, jwt, callers } = existing?.settings ?? {};
    return existing && { ...existing, settings: { access, jwt, callers }, secrets: [] };
  };
}

/** @param path undefined: the function is the image */
function withoutFile(path: string | undefined, image: string, name: string | undefined): Described {
  const place = { base: undefined, where: '' };
  if (path === undefined)
    return { ...place, path, document: { name: name ?? imageFunctionName(image), image } };
  return { ...place, path: resolve(path), document: { name: name ?? defaultName(path) } };
}

/** The `vars` of a Worker that name a moved host. They are part of its code, so the preview overrides them. */
function movedDefaults({ document, packaged }: Prepared, move: Move): Record<string, unknown> {
  const defaults = Object.fromEntries(
    Object.entries(packaged?.implied?.variables ?? {}).filter(
      ([key, value]) => typeof value === 'string' && !Object.hasOwn(document['env'] ?? {}, key),
    ),
  );
  const moved = move(String(document.name), { env: defaults })['env'] as object;
  return Object.fromEntries(Object.entries(moved).filter(([key, value]) => value !== defaults[key]));
}

async function memberOf(
  context: Context,
  client: ApiClient,
  one: Prepared,
  preview: Preview,
  move: Move,
): Promise<Member> {
  const original = String(one.document.name);
  const env = { ...movedDefaults(one, move), ...(one.document['env'] as object | undefined) };
  // The leader would keep the preview's own defaults, not those of production.
  const kept = one.defaults?.storing === 'as-before' && { defaults: one.defaults.release };
  const document = { ...previewDocument({ ...one.document, ...kept, env }, preview) };
  const name = String(document['name']);
  // Production keeps its access when a deployment omits it, so the project may not show it.
  const production = await currentFunction(client, original);
  const { access, jwt, callers } = production?.spec?.settings ?? {};
  if (production === undefined && one.base === undefined && one.packaged?.closedBecause !== undefined)
    document['access'] ??= 'internal';
  if (document['access'] === undefined && access !== undefined)
    Object.assign(document, { access }, jwt && move(original, { jwt }), callers && { callers });
  const current = await currentFunction(client, name);
  if (current !== undefined && current.spec?.settings?.['preview'] === undefined)
    throw usage('--preview', `${name} exists, and is not a preview`, 'choose another name');
  await client.demandSupported(document);
  if (current === undefined && document['access'] === 'key')
    context.progress(
      `${name}: production's keys do not work here; baton key create ${name} NAME creates one`,
    );
  if ([one.document['triggers'] ?? []].flat().length > 0)
    context.progress(`${name}: a preview has no triggers`);
  return { ...one, document, original };
}
