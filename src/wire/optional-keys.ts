/**
 * Copies the optional keys of a revision between messages and objects, by
 * core/model/functions/revision-keys.ts. An absent field stays absent (ADR 15).
 */
import { valueOfKey, type RevisionKey } from '../core/model/functions/revision-keys.ts';

type Fields = Record<string, unknown>;

const NO_ITEMS: readonly never[] = [];

/** Adds the keys that are set in `message` to `target`, and returns `target`. */
export function withKeysFrom<Target extends object>(
  keys: readonly RevisionKey[],
  message: object,
  target: Target,
): Target {
  const fields = message as Fields;
  for (const { name, field, isList, isMap, emptyFlag } of keys) {
    const value = isMap === true ? plainMap(fields[field]) : fields[field];
    if (value === undefined) continue;
    const isEmpty = isList === true && (value as readonly unknown[]).length === 0;
    if (!isEmpty || (emptyFlag !== undefined && fields[emptyFlag] === true)) (target as Fields)[name] = value;
  }
  return target;
}

/** Without the unset and unknown fields of its messages. Undefined: it is empty. */
function plainMap(map: unknown = {}): Fields | undefined {
  const isSet = ([name, value]: [string, unknown]): boolean =>
    value !== undefined && name !== '_unknownFields';
  const entries = Object.entries(map as Readonly<Record<string, Fields>>).map(
    ([name, message]) => [name, Object.fromEntries(Object.entries(message).filter(isSet))] as const,
  );
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** Adds the fields for the keys of `source` to `message`, and returns `message`. */
export function withFieldsFor<Message extends object>(
  keys: readonly RevisionKey[],
  source: object,
  message: Partial<Message>,
): Message {
  const fields = message as Fields;
  for (const key of keys) {
    const value = valueOfKey(source, key);
    if (value !== undefined || key.isList === true) fields[key.field] = value ?? NO_ITEMS;
    else if (key.isMap === true) fields[key.field] = {};
    if (key.emptyFlag !== undefined && (value as readonly unknown[] | undefined)?.length === 0)
      fields[key.emptyFlag] = true;
  }
  return message as Message;
}
