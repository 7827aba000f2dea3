/**
 * Rewrites the API's hints, which are written for the command line. A command that a page replaces becomes a
 * link to that page. The other commands stay, because only they can remedy the problem.
 */

export interface PageLink {
  readonly text: string;
  readonly path: readonly string[];
  readonly query?: Readonly<Record<string, string | undefined>>;
}

export type Advice = readonly (string | PageLink)[];

const NAME = String.raw`([a-z0-9][a-z0-9-]*)`;

const calls: PageLink = { text: 'the Calls page', path: ['calls'] };
const revisionsOf = (name: string): PageLink => ({
  text: `the revisions of ${name}`,
  path: ['functions', name, 'revisions'],
});

/** The first pattern that matches applies. */
const RULES: readonly (readonly [pattern: string, advice: (...groups: string[]) => Advice])[] = [
  ['run baton get functions.*', () => ['see ', { text: 'all functions', path: ['functions'] }]],
  [`run baton rollback ${NAME} --to (\\d+)`, (name, to) => [`choose revision ${to} in `, revisionsOf(name)]],
  [`(?:run|list them with) baton revisions ${NAME}.*`, (name) => ['see ', revisionsOf(name)]],
  [`baton revisions ${NAME} shows`, (name) => [revisionsOf(name), ' show']],
  [`baton logs ${NAME}`, (name) => [{ text: `the log of ${name}`, path: ['functions', name, 'logs'] }]],
  [`baton describe ${NAME}`, (name) => [{ text: `the page of ${name}`, path: ['functions', name] }]],
  [
    `(?:list dead letters with )?baton calls (?:list ${NAME} )?--failed.*`,
    (name) => ['see ', { ...calls, text: 'the dead letters', query: { function: name, failed: 'true' } }],
  ],
  ['run baton calls usage, then baton calls purge NAME', () => ['purge a function’s calls on ', calls]],
  ['(?:run|list the calls with) baton calls(?: usage| list)?(?=;|$)', () => ['see ', calls]],
  ['(run )?baton status', (run) => [run ? 'open ' : '', { text: 'the Cluster page', path: ['cluster'] }]],
  ['call the function with baton invoke', () => ['call the function at its own URL']],
  ['pass --token or set BATON_TOKEN.*', () => ['enter a valid token']],
];

export function adviceOf(hint: string): Advice {
  for (const [pattern, advice] of RULES) {
    const found = new RegExp(pattern).exec(hint);
    if (found === null) continue;
    const before = hint.slice(0, found.index);
    const after = hint.slice(found.index + found[0].length);
    return [...adviceOf(before), ...advice(...found.slice(1)), ...adviceOf(after)];
  }
  return hint === '' ? [] : [hint];
}
