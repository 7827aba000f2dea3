/**
 * `queue.yaml`: an optional file in which the user of a local cluster sets the keys that its generated
 * configurations leave out.
 */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import * as z from 'zod';
import { load, type ParseContext } from '../../config/parse.ts';
import { queueField, type QueueSettings } from '../../config/queue.ts';
import { sourcesField, type Sources } from '../../config/sources.ts';
import { readTextFile } from '../../config/text.ts';
import { limits } from '../../lib/limits.ts';
import { writeAtomically } from '../../os/atomic-file.ts';

export const QUEUE_FILE = 'queue.yaml';

interface QueueFile {
  readonly queue: QueueSettings;
  readonly sources: Sources;
  readonly leader?: { readonly maxBacklog: number } | undefined;
}

const schema = (context: ParseContext): z.ZodType<QueueFile> =>
  z.preprocess(
    (document) => document ?? {},
    z.strictObject({
      queue: queueField(context),
      sources: sourcesField(context),
      leader: z.strictObject({ maxBacklog: z.int().min(1).max(limits.maxCallBacklog) }).optional(),
    }),
  );

/** @throws BatonError `invalid-argument` with the path of the key */
export function loadQueueFile(directory: string): QueueFile | undefined {
  const path = join(directory, QUEUE_FILE);
  return existsSync(path) ? load(schema, path) : undefined;
}

/** Replaces the sources of the same names, and keeps the rest of the file with its comments. */
export function addSources(directory: string, sources: Sources): void {
  const path = join(directory, QUEUE_FILE);
  const document = parseDocument(existsSync(path) ? readTextFile(path) : '');
  for (const [name, source] of Object.entries(sources))
    document.setIn(['sources', name], document.createNode(source));
  writeAtomically(existsSync(path) ? realpathSync(path) : path, document.toString(), { mode: 0o600 });
}

/** The keys for the configuration of one kind of process. */
export function queueKeysOf(kind: string, file: QueueFile | undefined): object {
  if (file === undefined) return {};
  if (kind === 'replica') return file;
  const { servers, user, password, tls } = file.queue;
  return kind === 'data-plane' ? { queue: { servers, user, password, tls } } : {};
}
