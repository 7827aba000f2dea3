/** Recognizes modules that listen by themselves instead of exporting a handler. */
import { ModuleSyntax } from './module-syntax.ts';
import { codeOf } from '../files/source.ts';

const LISTENS = /\.listen\s*\(|\b(?:serve|startServer|createServer)\s*\(/;
const GUARD = /\brequire\.main\s*===?\s*module\b/;
const EXPORTS =
  /\bexport\s+default\b|\bexport\s*\{[^}]*\bdefault\b|\bmodule\.exports\b|\bexports\.(?:default|fetch)\b/;
/** Frameworks whose applications take Node's requests, not the web's. */
const FRAMEWORK = '(?:express|[fF]astify|[kK]oa|polka|connect|restify)';
const NODE_APPLICATION = new RegExp(
  String.raw`\b(\w+)\s*=\s*(?:await\s+)?(?:new\s+)?(?:${FRAMEWORK}|\(?require\(['"]${FRAMEWORK}['"]\)\)?|(?:https?\.)?createServer)\s*\(`,
  'g',
);

export interface ListeningModule {
  /** It takes the port from the environment. */
  readonly readsPort: boolean;
  /** It exports its application, and listens only as Node's first module, which it is not in a bundle. */
  readonly isGuarded: boolean;
}

/** @returns undefined if the module is a handler, or neither */
export function listeningModule(file: string): ListeningModule | undefined {
  const text = codeOf(file);
  if (!LISTENS.test(text)) return undefined;
  const isExport = EXPORTS.test(text);
  const exportsApplication = [...text.matchAll(NODE_APPLICATION)].some(([, name = '']) =>
    new RegExp(`(?:export\\s+default\\s|module\\.exports\\s*=)\\s*${name}\\b`).test(text),
  );
  if (isExport && !(exportsApplication && /\.listen\s*\(/.test(text))) return undefined;
  return { readsPort: /\bPORT\b/.test(text), isGuarded: isExport && GUARD.test(text) };
}

/** The same, but an exported application that listens only for its hooks is a handler: only baton's runtime calls them. */
export async function selfListening(file: string): Promise<ListeningModule | undefined> {
  const listening = listeningModule(file);
  const syntax = listening && (await ModuleSyntax.of(file));
  return syntax?.exports.includes('default') === true && syntax.leavesListeningToHooks
    ? undefined
    : listening;
}
