/**
 * Turns zod schemas, with the texts that they hold (src/lib/key-text.ts), into the rows of the generated
 * pages.
 */
import { z } from 'zod';
import { functionDocument } from '../../../src/api/resources/function-keys/document.ts';
import { formatKeysSchema } from '../../../src/cli/deploy/project/format-keys.ts';
import { FILE_KEYS } from '../../../src/cli/deploy/project/functions-file.ts';
import { isSettingName, defaultOf } from '../../../src/core/model/functions/settings.ts';
import type { KeyText } from '../../../src/lib/key-text.ts';

export interface KeyRow extends KeyText {
  /** Its path, such as `nats.user`. */
  readonly key: string;
  readonly section?: string | undefined;
}

/** The JSON Schema of a key. zod copies the fields of `.meta()` into it. */
interface Node extends Partial<KeyText> {
  readonly section?: string;
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Node>>;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Node[];
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly items?: Node;
  readonly minimum?: number;
  readonly maximum?: number;
}

const code = (text: string): string => `\`${text}\``;

function valueText(value: unknown): string {
  if (value === undefined || value === '') return '';
  if (typeof value === 'number') return `${value}`;
  if (typeof value === 'string') return code(value);
  if (Array.isArray(value) && value.length > 0) return value.map(valueText).join(', ');
  if (typeof value !== 'object' || value === null || Object.keys(value).length === 0)
    return code(JSON.stringify(value));
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${String(inner)}`);
  return code(`{ ${entries.join(', ')} }`);
}

function rangeOf(node: Node): string {
  const { type, minimum, maximum = Number.MAX_SAFE_INTEGER, anyOf } = node;
  if (anyOf?.[0] !== undefined) return rangeOf(anyOf[0]);
  const words = type === 'boolean' ? ['true', 'false'] : (node.enum ?? node.items?.enum);
  if (words !== undefined) return words.map(code).join(', ');
  if (minimum === undefined) return '';
  const least = `${minimum}`.replace('-', '−');
  return maximum === Number.MAX_SAFE_INTEGER ? `from ${least}` : `${least}–${maximum}`;
}

/** A map that has a description is one row. Otherwise each of its keys has a row. */
function rowsOf(map: Node, prefix: string): KeyRow[] {
  return Object.entries(map.properties ?? {}).flatMap(([name, node]): KeyRow[] => {
    const key = `${prefix}${name}`;
    const { description, section, range = rangeOf(node) } = node;
    if (description === undefined && node.properties !== undefined) return rowsOf(node, `${key}.`);
    if (description === undefined)
      throw new Error(`the schema of the key ${key} has no description: see src/lib/key-text.ts`);
    const byDefault = node.byDefault ?? (map.required?.includes(name) ? 'required' : valueText(node.default));
    return [{ key, section, description, range, byDefault }];
  });
}

export function keyRows(schema: z.ZodType): KeyRow[] {
  return rowsOf(z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as Node, '');
}

/** The keys of the API, and those that only the command line reads. */
export function functionKeyRows(): KeyRow[] {
  const ofFiles = Object.entries(FILE_KEYS).map(([key, text]) => ({ key, ...text }));
  const ofCommandLine = [...ofFiles, ...keyRows(formatKeysSchema)].map((row) => ({
    ...row,
    section: 'Packaging',
  }));
  const ofApi = keyRows(functionDocument).map((row) =>
    isSettingName(row.key)
      ? {
          ...row,
          section: 'Function settings',
          byDefault: row.byDefault || valueText(defaultOf(row.key)),
        }
      : row,
  );
  return [...ofApi, ...ofCommandLine];
}

export function keyTable(title: string, rows: readonly KeyRow[]): string {
  const lines = rows.map(
    ({ key, byDefault = '', range = '', description }) =>
      `| ${code(key)} | ${byDefault} | ${range} | ${description} |`,
  );
  return [`| ${title} | Default | Range | Meaning |`, '| --- | --- | --- | --- |', ...lines].join('\n');
}
