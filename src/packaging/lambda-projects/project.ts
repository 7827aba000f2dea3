/** Finds and reads the file of a Lambda project: SAM's template.yaml, or serverless.yml. */
import { dirname, join } from 'node:path';
import { limits } from '../../lib/limits.ts';
import { headTextOf, invalidPath, statOf } from '../files/source.ts';
import type { DeclaredFunction } from './declared.ts';
import { Field, type Resolve } from './field.ts';
import { samReferences, serverlessReferences } from './references.ts';
import { samFunctions } from './sam.ts';
import { serverlessFunctions } from './serverless.ts';
import { childOf, readTree, type Tree } from './tree.ts';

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
    const root = rootOf(tree, samReferences(tree));
    return root.at('Resources').exists
      ? { file, root, functions: samFunctions(root, dirname(file)) }
      : undefined;
  }
  const root = rootOf(tree, serverlessReferences(tree, file));
  if (root.at('provider', 'name').text !== 'aws') return undefined;
  return { file, root, functions: serverlessFunctions(root, dirname(file)) };
}

/** SAM accepts a repeated key, so it is an error only where baton reads it. */
function rootOf(tree: Tree, resolve: Resolve): Field {
  return new Field(tree, (one) => {
    if (one.repeatedKey === undefined) return resolve(one);
    throw invalidPath(`${one.place}: ${one.repeatedKey} is defined twice`, 'remove one of them');
  });
}

/** Names each key that was not applied. Call it after the functions' code was chosen, which applies further keys. */
export function unappliedLines({ root }: LambdaProject): readonly string[] {
  const fields = root
    .unapplied()
    .flatMap((one) => (/^events$/i.test(one.key) && one.children.length > 0 ? one.children : one));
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
