/**
 * The schema of a function document, which is the set of a function's keys, as in baton.yaml. Each key's
 * schema holds its text for the manual (lib/key-text.ts) and its `section` of
 * docs/reference/function-keys.md. That page and baton.schema.json are generated from them. spec.ts parses
 * with this schema, and checks the rules between keys.
 */
import { z } from 'zod';
import type { SpecPart } from '../../../core/model/functions/revision-keys.ts';
import type { FunctionSettings, SettingName } from '../../../core/model/functions/settings.ts';
import { isLabel } from '../../../lib/ids.ts';
import { settingSchemas } from './settings.ts';
import { routing, type RoutingKeys } from './routing.ts';
import { sandbox, type SandboxKeys } from './sandbox.ts';
import { scaling, type ScalingKeys } from './scaling.ts';
import { whole } from './schemas.ts';

type SettingKeys = { readonly [Name in SettingName]?: FunctionSettings[Name] | undefined };

export interface ParsedKeys extends SandboxKeys, RoutingKeys, ScalingKeys, SettingKeys {
  readonly name: string;
  readonly traffic: number;
  readonly tag: string;
}

export const functionDocument: z.ZodType<ParsedKeys> = z.strictObject({
  kind: z.literal('Function').optional().meta({
    section: 'Code',
    description:
      "The type of the document. Files only: the [kind of project](builds.md#kinds-of-projects), instead of baton's choice.",
    range: '`Function`, or a kind of project',
    byDefault: '`Function`',
  }),
  name: z
    .string()
    .refine(isLabel, 'use 1 to 63 of a-z, 0-9 and "-", beginning and ending with a letter or digit')
    .meta({
      section: 'Code',
      description: 'The name in URLs and host names.',
      range: '1–63 of a–z, 0–9, `-`; no `-` at either end',
      byDefault: 'required by the API',
    }),
  ...sandbox,
  ...routing,
  ...scaling,
  ...settingSchemas,
  traffic: whole(0, 100).default(100).meta({
    section: 'Traffic',
    description: "This revision's share of the requests, in percent. A function's first revision gets all.",
  }),
  /** An empty text means no tag. */
  tag: z.string().default('').meta({
    section: 'Traffic',
    description:
      'Makes the revision callable as `NAME--TAG` (at most 63 characters). Moves the tag from another revision.',
    range: 'a–z, 0–9, `-`; not only digits, no `--`, not `latest`',
  }),
});

/** The names of the keys in each of the three parts of a revision's specification. */
export const KEYS_OF_PART: Readonly<Record<SpecPart, readonly string[]>> = {
  sandbox: Object.keys(sandbox),
  routing: Object.keys(routing),
  scaling: Object.keys(scaling),
};

/**
 * The keys that users write as a map, and that a specification has as a list. They are recognized by the
 * transformation in their schema (a `ZodPipe`), which no other key of a revision has.
 */
export const MAP_KEYS: readonly string[] = Object.entries({ ...sandbox, ...routing, ...scaling }).flatMap(
  ([key, schema]) => (schema instanceof z.ZodPipe ? [key] : []),
);
