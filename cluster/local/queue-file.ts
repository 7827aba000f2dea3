/** `queue.yaml`: an optional file in which the user of a local cluster sets the keys that its generated configurations leave out. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { load, type ParseContext } from '../../src/config/parse.ts';
import { queueField, type QueueSettings } from '../../src/config/queue.ts';

const QUEUE_FILE = 'queue.yaml';

interface QueueFile {
  readonly queue: QueueSettings;
}

const schema = (context: ParseContext): z.ZodType<QueueFile> =>
  z.preprocess((document) => document ?? {}, z.strictObject({ queue: queueField(context) }));

/** @throws BatonError `invalid-argument` with the path of the key */
export function loadQueueFile(directory: string): QueueFile | undefined {
  const path = join(directory, QUEUE_FILE);
  return existsSync(path) ? load(schema, path) : undefined;
}

/** The keys for the configuration of one kind of process. */
export function queueKeysOf(kind: string, file: QueueFile | undefined): object {
  if (file === undefined) return {};
  if (kind === 'replica') return file;
  const { servers, user, password, tls } = file.queue;
  return kind === 'data-plane' ? { queue: { servers, user, password, tls } } : {};
}
