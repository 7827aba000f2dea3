/**
 * One checksum for all files of an unpacked image, or of a base. It is recorded in the background, and
 * compared after a failed start.
 */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { outputOf, type ToolOptions } from './tools.ts';

const CHECKSUM = 'checksum';
/** The size is recorded later. An unreadable file has no line, which changes the result. */
const SCRIPT = `find . -type f ! -path ./bytes ! -path ./${CHECKSUM} -exec cksum {} + 2>/dev/null | LC_ALL=C sort | cksum`;

export async function recordChecksum({ cwd, signal }: ToolOptions): Promise<void> {
  const path = join(cwd, CHECKSUM);
  if (existsSync(path)) return;
  await writeFile(path, await outputOf('sh', ['-c', SCRIPT], { cwd, signal, isBackground: () => true }));
}

/** False without a recorded checksum: the image's registry may be down, so it is not discarded on a guess. */
export async function failsChecksum(tool: ToolOptions): Promise<boolean> {
  if (!existsSync(tool.cwd)) return true;
  const recorded = await readFile(join(tool.cwd, CHECKSUM), 'utf8').catch(() => '');
  return recorded !== '' && recorded !== (await outputOf('sh', ['-c', SCRIPT], tool));
}
