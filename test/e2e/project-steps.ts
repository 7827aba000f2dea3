/** The commands of docs/start/project.md and of its example, which project.long.test.ts runs. */
import assert from 'node:assert/strict';
import { readPage } from '../setup/manual.ts';
import { commandsIn } from './tutorial-steps.ts';

export const PROJECT_PAGE = 'docs/start/project.md';
export const EXAMPLE = 'examples/store';

export interface Step {
  /** Undefined for a `text` block, which shows an alert. */
  readonly command: string | undefined;
  /** Some lines of the output. */
  readonly shown: readonly string[];
}

const linesOf = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** The steps of each section that has any, by its heading. An `sh` block is one command. */
export function stepsByHeading(page: string): ReadonlyMap<string, readonly Step[]> {
  const sections = readPage(page)
    .split(/^## /m)
    .slice(1)
    .map((text): [string, Step[]] => [text.slice(0, text.indexOf('\n')), stepsIn(text)]);
  return new Map(sections.filter(([, steps]) => steps.length > 0));
}

function stepsIn(section: string): Step[] {
  return [...section.matchAll(/^```(\w*)\n(.*?)^```$/gms)].flatMap(([, language, content = '']): Step[] => {
    if (language === 'sh') return [{ command: content, shown: [] }];
    if (language === 'text') return [{ command: undefined, shown: linesOf(content) }];
    assert.equal(language, 'console', `the test cannot run this block:\n${content}`);
    return commandsIn(content).map(({ line, output }) => ({ command: line, shown: linesOf(output) }));
  });
}
