/**
 * Converts a function document, which describes one deployment, between its protobuf message and the keys
 * that users write. The client and the API's handlers use it on either side of a call. The forms differ in
 * the spelling of some keys, and in that the message has the function's settings in one field.
 *
 * The settings are the keys that belong to the function as a whole, such as `access`, and not to one
 * revision.
 */
import { OPTIONAL_KEYS } from '../../../core/model/functions/revision-keys.ts';
import { isSettingName } from '../../../core/model/functions/settings.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import { withFieldsFor, withKeysFrom } from '../../../wire/optional-keys.ts';
import { invalidField } from '../invalid.ts';
import { parseFunctionDocument, type WrittenDocument } from './spec.ts';
import { canonicalDocument } from './written.ts';

/**
 * The optional keys by their names in a document, and below by their fields in the message. They are
 * converted from a table, and not copied.
 */
const OPTIONAL_NAMES = new Set(OPTIONAL_KEYS.map(({ name }) => name));
const OPTIONAL_FIELDS = new Set(OPTIONAL_KEYS.flatMap(({ field, emptyFlag = field }) => [field, emptyFlag]));

/** Converts a message to a document. Unset fields stay unset, because the parser adds the defaults. */
export function documentFromWire(message: api.FunctionDocument): Record<string, unknown> {
  const { resources, settings, _unknownFields: _newer, ...rest } = message;
  const document: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(rest))
    if (value !== undefined && !OPTIONAL_FIELDS.has(field)) document[field] = value;
  withKeysFrom(OPTIONAL_KEYS, message, document);
  if (resources !== undefined) {
    const { cpuMillis, memoryMib } = resources;
    document['resources'] = {
      ...(cpuMillis === undefined ? {} : { cpuMillis }),
      ...(memoryMib === undefined ? {} : { memoryMiB: memoryMib }),
    };
  }
  return { ...document, ...settings };
}

/**
 * Checks the message's field `settings`.
 * @throws BatonError `invalid-argument` if it has a key that is not a setting, or is needed and missing
 */
export function demandOnlySettings({ settings, oldRevisions }: api.FunctionDocument): void {
  if (settings === undefined && oldRevisions !== undefined)
    throw invalidField(
      'function.oldRevisions',
      'has no effect without settings',
      'move it into function.settings',
    );
  const other = Object.keys(settings ?? {}).find((key) => !isSettingName(key));
  if (other !== undefined)
    throw invalidField(
      `function.settings.${other.slice(0, 80)}`,
      'no such setting',
      'docs/reference/function-keys.md lists the settings of a function',
    );
}

/**
 * Validates a document as it was written, and converts it to a message. The defaults of a revision's keys are
 * not filled in, because the leader adds them.
 * @throws BatonError as the parser does
 */
export function writtenToWire(written: unknown): api.FunctionDocument {
  const document = canonicalDocument(written);
  const { settings } = parseFunctionDocument(document);
  // `settings` is sent even if it is empty, because without the field the function would keep its settings.
  return { ...documentToWire(document as WrittenDocument), settings };
}

/** Converts a document to a message without validating it. `writtenToWire` does both. */
export function documentToWire(document: WrittenDocument): api.FunctionDocument {
  const { resources, command = [], env = {}, selector = {}, ...rest } = document;
  const entries = Object.entries(rest).filter(([key]) => !OPTIONAL_NAMES.has(key));
  // `oldRevisions` is a setting, but the API documents a field of its own for it.
  const isInSettings = (key: string): boolean => isSettingName(key) && key !== 'oldRevisions';
  const settings = Object.fromEntries(entries.filter(([key]) => isInSettings(key)));
  return withFieldsFor<api.FunctionDocument>(OPTIONAL_KEYS, document, {
    ...Object.fromEntries(entries.filter(([key]) => !isInSettings(key))),
    ...(entries.some(([key]) => isSettingName(key)) && { settings }),
    command,
    env,
    selector,
    resources: resources && { cpuMillis: resources.cpuMillis, memoryMib: resources.memoryMiB },
  });
}
