/**
 * The schemas of the settings: the keys of a function document that belong to the function as a whole, not to
 * one revision (core/model/functions/settings.ts). The schema of the whole document includes them, and
 * spec.ts picks them from its result.
 */
import type { z } from 'zod';
import {
  SETTING_NAMES,
  type FunctionSettings,
  type SettingName,
} from '../../../core/model/functions/settings.ts';
import { limits } from '../../../lib/limits.ts';
import {
  access,
  callers,
  cors,
  demandRulesOfAccess,
  flag,
  jwt,
  maxBody,
  oldRevisions,
  rateLimit,
} from './access-settings.ts';
import { asyncKey } from './async-key.ts';
import { hostRoutes } from './host-routes.ts';
import { hsts } from '../https-settings.ts';
import { invalidField } from '../invalid.ts';
import { preview } from './preview.ts';
import { triggers } from './triggers.ts';

/**
 * The schema of each setting. A schema gets the value as it was written, where scalars from YAML and `--set`
 * are text. Its output is the canonical form, which it must accept again unchanged. Its text
 * (lib/key-text.ts) becomes a row of docs/reference/function-keys.md.
 */
export const settingSchemas: { readonly [Name in SettingName]-?: z.ZodType<FunctionSettings[Name]> } = {
  routes: hostRoutes.optional().meta({
    description: '[Host names and paths](../functions/domains.md#routes) that lead to the function.',
    range: 'up to 100 of `HOST`, `HOST/PATH`, `{ route: HOST/PATH, stripPrefix: true }`',
  }),
  async: asyncKey.optional().meta({
    description: 'How [asynchronous calls](requests.md#asynchronous-calls) are run and retried.',
    range: 'a map, or `false`',
  }),
  access: access.optional().describe('[Who may call](../functions/access.md).'),
  jwt: jwt.optional().meta({
    description: 'The [tokens](../functions/access.md#jwt) that `access: jwt` accepts.',
    range: '`{ issuer, audience, subjects, claims, subjectClaim, jwksUrl }`',
  }),
  callers: callers.optional().meta({
    description:
      'The [functions that may call](../functions/access.md#calls-between-functions) one with `access: internal`.',
    range: 'names, and prefixes such as `shop-*`',
    byDefault: 'all functions',
  }),
  oldRevisions: oldRevisions
    .optional()
    .describe('Who reaches [revisions without traffic or a tag](../functions/access.md#old-revisions).'),
  cors: cors.optional().meta({
    description: 'The [web pages](../functions/access.md#cors) that may call it.',
    range: 'origins, or `{ origins, methods, headers, exposeHeaders, credentials, maxAgeSeconds }`',
  }),
  rateLimit: rateLimit.optional().meta({
    description: '[Requests per time](../functions/access.md#rate-limits).',
    range: '`100/s`, `100/s per key`, `100/s per client`; a time from 1 s to 1 d',
  }),
  maxBody: maxBody.optional().meta({
    description: 'The largest [request body](../functions/access.md#rate-limits).',
    range: 'bytes, or a size such as `1Mi`',
  }),
  restorePrefix: flag
    .optional()
    .describe('Whether redirects and cookies get a [stripped prefix](../functions/domains.md#routes) back.'),
  compress: flag.optional().meta({
    description: 'Whether data planes [compress text](requests.md#compression).',
    byDefault: '`true`',
  }),
  hsts: hsts.optional().meta({
    description:
      'Responses over HTTPS get [`Strict-Transport-Security`](../functions/domains.md#plain-http-and-hsts).',
    range: '`true`, a time, `{ maxAge, includeSubDomains, preload }`',
  }),
  triggers: triggers.optional().meta({
    description: '[Schedules and streams](requests.md#triggers) that call the function.',
    range: 'up to 32 of `{ cron }`, `{ every }`, `{ source, stream }`',
  }),
  preview: preview.optional().meta({
    description:
      'Makes it part of a [preview](../functions/ci.md#previews). `baton deploy --preview` sets it, and it cannot be removed.',
    range: '`{ name, expiresMs, allowCalls }`',
  }),
};

/**
 * Returns the settings among the keys of a parsed document.
 * @throws BatonError `invalid-argument` if they contradict each other, or are too large for a command of the
 * log
 */
export function settingsIn(
  document: { readonly [Name in SettingName]?: unknown },
  where: string,
): FunctionSettings {
  demandRulesOfAccess(document, where);
  const names = SETTING_NAMES.filter((name) => document[name] !== undefined);
  const settings = Object.fromEntries(names.map((name) => [name, document[name]]));
  if (Buffer.byteLength(JSON.stringify(settings)) <= limits.settingsBytes) return settings;
  throw invalidField(
    `${where}${names.join(', ')}`,
    `more than ${limits.settingsBytes} bytes in total`,
    'use fewer or shorter values',
  );
}
