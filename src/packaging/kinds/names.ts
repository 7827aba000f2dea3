/**
 * Lists the kinds of project, which are the values of `--kind`. table.ts detects a directory's kind.
 * Revisions store these names, so none may be renamed.
 */

export type KindName =
  | 'module'
  | 'node'
  | 'python'
  | 'go'
  | 'site'
  | 'procfile'
  | 'program'
  | 'dockerfile'
  | 'worker'
  | 'lambda'
  | 'functions-framework';

/** The kinds, each with the files that a directory needs for it, as an error's hint names them. */
export const KINDS: Readonly<Record<KindName, string>> = {
  module: 'a JavaScript or TypeScript module: index.ts, index.js, or "main" in package.json',
  node: 'a "start" script, a module that listens, or a framework such as Next.js in package.json',
  python: 'a main.py, an app.py or a manage.py',
  go: 'a go.mod and a main package',
  site: 'an index.html, a "build" script that writes one, or --set assets=DIRECTORY',
  procfile: 'a Procfile with a web process',
  program: 'one executable, or a command after "--"',
  dockerfile: 'a Dockerfile',
  worker: 'a wrangler.toml or wrangler.jsonc',
  lambda: 'a function named handler, or --set lambda.handler=FILE.FUNCTION',
  'functions-framework': 'the Functions Framework in package.json or requirements.txt',
};

export function isKindName(text: unknown): text is KindName {
  return typeof text === 'string' && Object.hasOwn(KINDS, text);
}
