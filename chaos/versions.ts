/**
 * Builds a fictitious later version, whose replicas know one more kind of command. Only the version numbers
 * and the codec of commands differ.
 */
import { existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { basename, join, relative } from 'node:path';
import { batonProgram, packageRoot } from '../src/hosting/package-root.ts';

const SHARED = ['node_modules', 'package.json', 'proto', 'deploy'];

/** Registrations of functions whose names begin so are deleted by a command of this version's own kind. */
export const nameOf = (version: number, what: string): string => `v${version}-${what}`;

/** The command line of this version, built within `directory`; version 1 is what everybody runs. */
export async function programOf(directory: string, version: number): Promise<string> {
  if (version === 1) return batonProgram();
  return join(await build(directory, version), relative(packageRoot(), batonProgram()));
}

async function build(directory: string, version: number): Promise<string> {
  const root = join(directory, `version-${version}`);
  if (existsSync(root)) return root;
  mkdirSync(root);
  // A synchronous copy would block the load generator, whose delay counts as latency.
  await cp(join(packageRoot(), 'dist/src'), join(root, 'dist/src'), { recursive: true });
  for (const part of SHARED) symlinkSync(join(packageRoot(), part), join(root, part));
  const isOwn = `const isOwn = ({ kind, name }) => kind === 'delete-function' && name.startsWith('${nameOf(version, '')}');`;
  override(
    root,
    'core/model/capabilities',
    `export const CURRENT_VERSION = before.CURRENT_VERSION + ${version - 1};`,
  );
  override(root, 'core/metadata/command-version', isOwn + COMMAND_VERSION);
  override(root, 'wire/metadata-codec', isOwn + codecOf(version));
  return root;
}

/** Replaces some exports of a built module. The source can use the original as `before`. */
function override(root: string, module: string, source: string): void {
  const path = join(root, 'dist/src', module);
  const before = `./${basename(path)}.before.js`;
  renameSync(`${path}.js`, `${path}.before.js`);
  writeFileSync(`${path}.js`, `import * as before from '${before}';\nexport * from '${before}';\n${source}`);
}

const COMMAND_VERSION = `
import { CURRENT_VERSION } from '../model/capabilities.js';
export const commandVersionOf = (command) => (isOwn(command) ? CURRENT_VERSION : before.commandVersionOf(command));
`;

/**
 * The kind of version V is field 16 + V of the envelope, with a tag of two bytes; what it holds is a
 * deletion, field 2.
 */
const codecOf = (version: number): string => `
const DELETION = (2 << 3) | 2;

export function encodeMetadataCommand(command) {
  const bytes = before.encodeMetadataCommand(command);
  const tag = ((16 + ${version}) << 3) | 2;
  return isOwn(command) ? Buffer.concat([Uint8Array.of((tag & 0x7f) | 0x80, tag >> 7), bytes.subarray(1)]) : bytes;
}

export function decodeMetadataCommand(bytes) {
  const version = bytes[0] & 0x80 ? ((((bytes[1] << 7) | (bytes[0] & 0x7f)) >> 3) - 16) : 1;
  const isKnown = version > 1 && version <= ${version};
  return before.decodeMetadataCommand(isKnown ? Buffer.concat([Uint8Array.of(DELETION), bytes.subarray(2)]) : bytes);
}
`;
