/** The files and commands of docs/start/tutorial.md, which tutorial.long.test.ts runs. */
import assert from 'node:assert/strict';
import { readPage } from '../setup/manual.ts';

type Step =
  | { readonly kind: 'file'; readonly name: string; readonly content: string }
  | { readonly kind: 'command'; readonly line: string; readonly output: string };

/** The commands of a `console` block, each with the lines below it. */
export function commandsIn(block: string): { readonly line: string; readonly output: string }[] {
  return block
    .split(/^\$ /m)
    .slice(1)
    .map((text) => {
      const [line = '', ...output] = text.split('\n');
      return { line, output: output.join('\n') };
    });
}

function stepsOf(page: string): readonly Step[] {
  return [...page.matchAll(/^```(\w*)\n(.*?)^```$/gms)].flatMap(([, language, content = '']): Step[] => {
    if (language === 'console') return commandsIn(content).map((one) => ({ kind: 'command', ...one }));
    const name = /^\/\/ (\S+)\n/.exec(content)?.[1];
    if (name === undefined) throw new Error(`this block is neither a file nor commands:\n${content}`);
    return [{ kind: 'file', name, content }];
  });
}

/** The steps after the installation. */
export function tutorialSteps(): readonly Step[] {
  const [, text] = readPage('docs/start/tutorial.md').split('\n## Start a cluster\n');
  assert.ok(text !== undefined, 'the tutorial has no heading "Start a cluster"');
  return stepsOf(text);
}
