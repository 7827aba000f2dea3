/**
 * Resolves the simple references in a SAM template or a serverless.yml, such as `!Ref` and
 * `${self:custom.name}`, if the project's own files have their values. Others, such as `Fn::Join`, become
 * UNKNOWN, and are never guessed. A resolver is a function from a node of the parsed file (tree.ts) to its
 * resolved form. project.ts chooses the one with which a file is read.
 */
import { dirname, resolve } from 'node:path';
import { limits } from '../lib/limits.ts';
import { statOf } from '../sources/paths.ts';
import type { Resolve } from './field.ts';
import type { IsOverridden } from './sam-config.ts';
import { childOf, entriesOf, readTree, tooComplex, UNKNOWN, type Tree } from './tree.ts';

const MAX_DEPTH = 30;
/** Matches an innermost variable, in the syntax of the Serverless Framework and of `Fn::Sub`. */
const VARIABLE = /\$\{([^{}]*)\}/;

const unknown = ({ place }: Tree): Tree => ({ place, value: UNKNOWN });

/** Returns the name and the argument if a node is a call of one of CloudFormation's functions. */
function callOf(tree: Tree): readonly [string, Tree] | undefined {
  if (typeof tree.value !== 'object' || tree.value.size !== 1) return undefined;
  return entriesOf(tree).find(([name]) => name === 'Ref' || name.startsWith('Fn::'));
}

/** The resolver that makes every reference unknown. */
export function withoutReferences(tree: Tree): Tree {
  const isReference =
    callOf(tree) !== undefined || (typeof tree.value === 'string' && tree.value.includes('${'));
  return isReference ? unknown(tree) : tree;
}

/** Returns the resolver for SAM. It resolves `Ref` and `Fn::Sub` of parameters that keep their default. */
export function samReferences(root: Tree, isOverridden: IsOverridden): Resolve {
  const defaultOf = (name: unknown): string | undefined => {
    const parameter = childOf(root, 'Parameters', String(name));
    const [type, value] = ['Type', 'Default'].map((key) => childOf(parameter, key)?.value);
    // The default of a parameter of AWS's Parameter Store (SSM) is only the name under which AWS stores the
    // value.
    const isStored = typeof type === 'string' && type.startsWith('AWS::SSM::');
    return typeof value === 'string' && !isStored && !isOverridden(String(name), value) ? value : undefined;
  };
  return (tree) => {
    const [name, { value } = tree] = callOf(tree) ?? [];
    if (name === undefined)
      return typeof value === 'string' && value.includes('{{resolve:') ? unknown(tree) : tree;
    if (typeof value !== 'string' || (name !== 'Ref' && name !== 'Fn::Sub')) return unknown(tree);
    // Every second piece is the name of a parameter.
    const pieces = name === 'Ref' ? ['', value] : value.split(VARIABLE);
    const texts = pieces.map((piece, i) => (i % 2 === 0 ? piece : defaultOf(piece)));
    if (texts.some((text) => text === undefined || text.includes('{{resolve:'))) return unknown(tree);
    if (texts.reduce((sum, text = '') => sum + text.length, 0) > limits.templateBytes)
      throw tooComplex(tree.place);
    return { place: tree.place, value: texts.join('') };
  };
}

/**
 * Returns the resolver for the Serverless Framework
 * (https://www.serverless.com/framework/docs/guides/variables). It knows the sources `self`, `sls:stage` and
 * `file`, and takes each `opt` as not given.
 */
export function serverlessReferences(root: Tree, file: string): Resolve {
  const known = new Map<Tree, Tree>();
  const files = new Map<string, Tree>();
  const stage: Tree = childOf(root, 'provider', 'stage') ?? { place: root.place, value: 'dev' };

  function resolved(tree: Tree, depth: number): Tree {
    if (callOf(tree) !== undefined) return unknown(tree);
    if (typeof tree.value !== 'string' || !VARIABLE.test(tree.value)) return tree;
    if (depth > MAX_DEPTH) throw tooComplex(tree.place);
    const text = tree.value;
    return known.getOrInsertComputed(tree, () => substituted(tree, text, depth + 1));
  }

  function substituted(tree: Tree, written: string, depth: number): Tree {
    let text = written;
    let count = 0;
    for (let match = VARIABLE.exec(text); match !== null; match = VARIABLE.exec(text)) {
      const [whole, terms = ''] = match;
      let found: Tree | undefined;
      // A variable may list alternatives, as in `${opt:stage, 'dev'}`. The first that has a value counts.
      for (const term of terms.match(/(?:'[^']*'|"[^"]*"|[^,])+/g) ?? [])
        found ??= lookUp(term.trim(), tree, depth);
      if (whole === text) return found ?? unknown(tree);
      if (typeof found?.value !== 'string') return unknown(tree);
      text = text.slice(0, match.index) + found.value + text.slice(match.index + whole.length);
      if (text.length > limits.envBytes || ++count > limits.envVars) throw tooComplex(tree.place);
    }
    return { place: tree.place, value: text };
  }

  /**
   * Returns the value of one alternative of a variable. It is undefined if the source has no such value, so
   * that the next alternative counts.
   */
  function lookUp(term: string, at: Tree, depth: number): Tree | undefined {
    const [, quoted, bare] = /^(?:['"](.*)['"]|(\d+|true|false))$/s.exec(term) ?? [];
    if ((quoted ?? bare) !== undefined) return { place: at.place, value: quoted ?? bare };
    if (term === 'sls:stage' || term === 'self:provider.stage') return resolved(stage, depth);
    if (term.startsWith('opt:')) return undefined;
    const [, source, name, path = ''] = /^(self|file\((.+\.(?:ya?ml|json))\))(?::(.*))?$/.exec(term) ?? [];
    let found = source === 'self' ? root : name === undefined ? unknown(at) : included(name, at);
    for (const key of path.split('.').filter(Boolean)) {
      const parent = resolved(found, depth);
      const child = parent.value === UNKNOWN ? parent : childOf(parent, key);
      if (child?.value === undefined) return undefined;
      found = child;
    }
    return resolved(found, depth);
  }

  function included(name: string, at: Tree): Tree {
    const path = resolve(dirname(file), name);
    return files.getOrInsertComputed(path, () =>
      statOf(path)?.isFile() === true ? readTree(path) : unknown(at),
    );
  }

  return (tree) => resolved(tree, 0);
}
