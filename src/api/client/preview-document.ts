/**
 * Turns the documents of a project's functions (the sets of their keys) into those of a preview, for `baton
 * deploy --preview`. A preview is a temporary copy of the project beside production
 * (docs/functions/ci.md#previews). Its functions have names and routes (host names with paths) of their own,
 * and no triggers. preview-hosts.ts replaces the host names in their texts.
 */
import { isTag, joinAddress } from '../../core/model/functions/address.ts';
import type { HostRoute } from '../../core/model/functions/host-route.ts';
import { calledName } from '../../core/model/functions/preview.ts';
import type { Preview } from '../../core/model/functions/settings.ts';
import { isLabel, type FunctionName } from '../../lib/ids.ts';
import { isMap } from '../../lib/objects.ts';
import { cors } from '../resources/function-keys/access-settings.ts';
import { invalidField } from '../resources/invalid.ts';
import { PREVIEW_NAME_HINT } from '../resources/function-keys/preview.ts';
import { settingSchemas } from '../resources/function-keys/settings.ts';
import { inPreview, type PreviewHosts } from './preview-hosts.ts';

export type { Preview };

type Document = Readonly<Record<string, unknown>>;

/**
 * Validates the name of a preview.
 * @throws BatonError `invalid-argument`
 */
export function previewName(text: string): string {
  if (isTag(text)) return text;
  throw invalidField(
    '--preview',
    `${JSON.stringify(text.slice(0, 80))} is not a valid name`,
    PREVIEW_NAME_HINT,
  );
}

/**
 * Returns the name of a function's copy in the preview, `NAME--PREVIEW`.
 * @throws BatonError `invalid-argument` if that is too long
 */
export function nameInPreview(name: string, preview: string): FunctionName {
  const joined = joinAddress(name as FunctionName, preview);
  if (isLabel(joined)) return joined as FunctionName;
  throw invalidField(
    '--preview',
    `${joined} is longer than 63 characters`,
    'use a shorter name for the preview or the function',
  );
}

/**
 * Returns the document of a function's copy in the preview. Invalid settings are left to the parser of the
 * whole document.
 * @param document may lack the keys of its code
 */
export function previewDocument(document: Document, preview: Preview): Document {
  const name = String(document['name']);
  const settings = {
    async: settingSchemas.async.safeParse(document['async']).data,
    routes: settingSchemas.routes.safeParse(document['routes']).data,
  };
  const { triggers: _ofProduction, ...inherited } = document;
  // These keys name the functions that get the outcome of an asynchronous call. They are mapped for the
  // preview too.
  const targets = (['onSuccess', 'onFailure'] as const).flatMap((key) => {
    const target = settings.async?.[key];
    return target === undefined ? [] : [[key, calledName(preview, target as FunctionName)]];
  });
  return {
    ...inherited,
    name: nameInPreview(name, preview.name),
    preview,
    env: { ...(document['env'] as object | undefined), BATON_PREVIEW: preview.name },
    ...(settings.routes && { routes: settings.routes.map((route) => previewRoute(route, preview.name)) }),
    ...(targets.length > 0 && { async: { ...settings.async, ...Object.fromEntries(targets) } }),
  };
}

/**
 * Returns the routes of a document as it was written. Invalid ones are left to the parser of the whole
 * document.
 */
export function routesIn(document: Document): readonly HostRoute[] {
  return settingSchemas.routes.safeParse(document['routes']).data ?? [];
}

function previewRoute(route: HostRoute, preview: string): HostRoute {
  return typeof route === 'string'
    ? inPreview(route, preview)
    : { ...route, route: inPreview(route.route, preview) };
}

/**
 * The keys in whose texts hosts are replaced. `cors` is handled separately, at the end of `withMovedHosts`.
 */
const WITH_HOSTS = ['env', 'command', 'args', 'build', 'jwt', 'release', 'processes'] as const;

export interface MovedDocument {
  readonly document: Document;
  /** The keys that have changed, such as `env.API_URL`. */
  readonly moved: readonly string[];
  /**
   * The hosts of production that a key of `WITH_HOSTS` still names, except in the keys that the user has set
   * for the preview.
   */
  readonly left: readonly { readonly key: string; readonly host: string }[];
}

/**
 * Replaces production's hosts by the preview's in a document as it was written: in the keys of `WITH_HOSTS`,
 * and in `cors.origins`.
 * @param literal the keys that the user has set for the preview, which stay as they are
 */
export function withMovedHosts(
  document: Document,
  hosts: PreviewHosts,
  literal: ReadonlySet<string>,
): MovedDocument {
  const moved = new Set<string>();
  const left: MovedDocument['left'][number][] = [];
  const visit = (value: unknown, key: string): unknown => {
    if (literal.has(key)) return value;
    if (Array.isArray(value)) return value.map((item) => visit(item, key));
    if (isMap(value))
      return Object.fromEntries(
        Object.entries(value).map(([name, item]) => [name, visit(item, `${key}.${name}`)]),
      );
    if (typeof value !== 'string') return value;
    const text = hosts.moved(value);
    if (text !== value) moved.add(key);
    for (const host of hosts.ofProduction(text)) left.push({ key, host });
    return text;
  };
  const result = { ...document };
  for (const key of WITH_HOSTS) if (key in document) result[key] = visit(document[key], key);
  const rule = cors.safeParse(document['cors']).data;
  if (rule !== undefined && !literal.has('cors') && !literal.has('cors.origins')) {
    const origins = [...new Set(rule.origins.flatMap((origin) => hosts.origins(origin)))];
    if (origins.join() !== rule.origins.join()) moved.add('cors.origins');
    result['cors'] = { ...rule, origins };
  }
  return { document: result, moved: [...moved], left };
}
