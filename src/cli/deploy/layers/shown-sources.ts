/** The source of each key, as `--plan` shows it. */
import { basename } from 'node:path';
import { FILLED_KEYS, settingsAfter } from '../../../api/client/client.ts';
import { PROJECT_VARIABLE } from '../../../lib/formats.ts';
import type { Layered } from './described.ts';
import { keyOf, leavesOf, rewritten, type Draft } from './draft.ts';

/** Other lines of the plan describe the code. */
const OF_CODE = new Set([
  'name',
  'kind',
  'runtime',
  'entry',
  'command',
  'image',
  'artifact',
  'artifactBytes',
  'packaging',
]);

export function isOfCode(path: string): boolean {
  return OF_CODE.has(keyOf(path)) || path === `env.${PROJECT_VARIABLE}`;
}

/** By path. A file is shown by its name. */
export function shownSources(one: Layered): Readonly<Record<string, string>> {
  const file = basename(one.file ?? 'file');
  const own = [...afterDeployment(one).sources]
    .filter(([path]) => !isOfCode(path))
    .map(([path, source]) => [path, source === 'file' || source === 'imported' ? file : source] as const);
  return Object.fromEntries([...['access', ...FILLED_KEYS].map((key) => [key, 'default'] as const), ...own]);
}

/** One line for each key that is not a default. A variable may hold a password, so it has no value. */
export function sourceLines(one: Layered): readonly string[] {
  const values = leavesOf(afterDeployment(one).document);
  return Object.entries(shownSources(one))
    .filter(([, source]) => source !== 'default')
    .map(([path, source]) => {
      const value = values.get(path);
      const text = typeof value === 'string' ? value : JSON.stringify(value);
      return `  key      ${keyOf(path) === 'env' ? path : `${path}=${text}`} (${source})`;
    });
}

/** With the settings that the cluster keeps although the document omits them. */
function afterDeployment({ merged, layers }: Layered): Draft {
  const percent = Number(merged.document['traffic'] ?? 100);
  const settings = settingsAfter(layers.stored?.settings, { settings: merged.document, percent });
  return rewritten(merged, 'stored', { ...merged.document, ...settings });
}
