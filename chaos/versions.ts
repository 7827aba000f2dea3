/**
 * Builds a fictitious later version, whose replicas know one more kind of command. Only the codec of commands differs.
 */
import { cpSync, existsSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { batonProgram, packageRoot } from '../cluster/package-root.ts';

const CODEC = 'dist/src/wire/metadata-codec.js';
const PARTS = ['dist/src', 'dist/cluster'];
const SHARED = ['node_modules', 'package.json', 'proto', 'deploy'];

/** Registrations of functions whose names begin so are deleted by a command of this version's own kind. */
export const nameOf = (version: number, what: string): string => `v${version}-${what}`;

/** The command line of this version, built within `directory`; version 1 is what everybody runs. */
export function programOf(directory: string, version: number): string {
  if (version === 1) return batonProgram();
  return join(build(directory, version), relative(packageRoot(), batonProgram()));
}

function build(directory: string, version: number): string {
  const root = join(directory, `version-${version}`);
  if (existsSync(root)) return root;
  mkdirSync(root);
  for (const part of PARTS) cpSync(join(packageRoot(), part), join(root, part), { recursive: true });
  for (const part of SHARED) symlinkSync(join(packageRoot(), part), join(root, part));
  const codec = join(root, CODEC);
  renameSync(codec, codec.replace('.js', '.before.js'));
  writeFileSync(codec, codecOf(version));
  return root;
}

/** The kind of version V is field 16 + V of the envelope, with a tag of two bytes; what it holds is a deletion, field 2. */
const codecOf = (version: number): string => `
import * as before from './metadata-codec.before.js';
export * from './metadata-codec.before.js';

const DELETION = (2 << 3) | 2;
const isOwn = ({ kind, name }) => kind === 'delete-function' && name.startsWith('${nameOf(version, '')}');

export const COMMAND_VERSION = before.COMMAND_VERSION + ${version - 1};
export const commandVersionOf = (command) => (isOwn(command) ? COMMAND_VERSION : before.commandVersionOf(command));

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
