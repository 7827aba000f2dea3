/** Finds and reads the file of a Lambda project: SAM's template.yaml, or serverless.yml. */
import { dirname, join } from 'node:path';
import { limits } from '../../lib/limits.ts';
import { headTextOf, statOf } from '../files/source.ts';
import type { DeclaredFunction } from './declared.ts';
import { Field } from './field.ts';
import { samReferences, serverlessReferences } from './references.ts';
import { samFunctions } from './sam.ts';
import { serverlessFunctions } from './serverless.ts';
import { childOf, readTree } from './tree.ts';

export interface LambdaProject {
  readonly file: string;
  readonly root: Field;
  readonly functions: readonly DeclaredFunction[];
}

const FILES = ['template.yaml', 'template.yml', 'serverless.yml', 'serverless.yaml'];
const MARK = /AWS::Serverless|^["']?provider["']?:/m;
/** Keys that only describe, name, or define values for other keys. */
const DESCRIPTIVE = new Set([
  ...['AWSTemplateFormatVersion', 'Transform', 'Description', 'Parameters', 'Outputs', 'Tags', 'DependsOn'],
  ...['FunctionName', 'Name', 'Architectures', 'MemorySize', 'BuildProperties'],
  ...['service', 'frameworkVersion', 'org', 'app', 'custom', 'description', 'tags', 'name', 'stage'],
  ...['architecture', 'memorySize', 'lambdaHashingVersion', 'profile'],
]);

/** Looks only at the text, so it also finds a malformed file. */
export function isLambdaFile(file: string): boolean {
  const stat = statOf(file);
  return stat?.isFile() === true && MARK.test(headTextOf(file, Math.min(stat.size, limits.templateBytes)));
}

export function lambdaFileIn(directory: string): string | undefined {
  return FILES.map((name) => join(directory, name)).find(isLambdaFile);
}

/** @returns undefined if the file is for another provider. @throws BatonError `invalid-argument` with the line */
export function readLambdaProject(file: string): LambdaProject | undefined {
  const tree = readTree(file);
  if (childOf(tree, 'provider') === undefined) {
    const root = new Field(tree, samReferences(tree));
    return root.at('Resources').exists
      ? { file, root, functions: samFunctions(root, dirname(file)) }
      : undefined;
  }
  const root = new Field(tree, serverlessReferences(tree, file));
  if (root.at('provider', 'name').text !== 'aws') return undefined;
  return { file, root, functions: serverlessFunctions(root, dirname(file)) };
}

/** Names each key that was not applied. Call it after the functions' code was chosen, which applies further keys. */
export function unappliedLines({ root }: LambdaProject): readonly string[] {
  const fields = root.unapplied();
  const isDescriptive = ({ key, path }: Field): boolean =>
    DESCRIPTIVE.has(key) && path.at(-2) !== 'Resources';
  const ignored = fields.filter((field) => !isDescriptive(field)).map(nameOf);
  const descriptive = new Set(fields.filter(isDescriptive).map(({ key }) => key));
  return [
    ...(ignored.length > 0 ? [`warning: not applied: ${ignored.join(', ')}`] : []),
    ...(descriptive.size > 0 ? [`not needed, so not applied: ${[...descriptive].join(', ')}`] : []),
  ];
}

/** A resource or an event comes with its type. */
function nameOf(field: Field): string {
  const { path } = field;
  const isInner = path.length > 1 && (path[0] === 'Resources' || path[0] === 'functions');
  const name = path.slice(isInner ? 1 : 0).filter((key) => key !== 'Properties');
  const type = path.at(-2) === 'events' ? field.children[0]?.key : field.at('Type').text;
  return type === undefined ? name.join('.') : `${name.join('.')} (${type})`;
}
