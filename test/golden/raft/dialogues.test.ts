/**
 * The specification of Raft-lite (src/core/raft), with one rule for each file in scripts/. A script is a
 * dialogue: commands, followed by the messages and disk writes that they must cause. Its first sentence
 * states the rule, and is the title of its test. README.md explains the notation.
 *
 * `BATON_UPDATE_GOLDEN=1` rewrites the expected output. Review the difference against Ongaro's thesis.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { Dialogue } from './dialogue.ts';
import { replay } from './script.ts';

const folder = new URL('scripts/', import.meta.url);
const fileOf = (name: string): URL => new URL(`${name}.txt`, folder);

/** Read these first. The other scripts refine them. */
const CENTRAL = [
  'election',
  'one-vote-a-term',
  'up-to-date-later-term-wins',
  'replication',
  'consistency-check',
  'figure-8',
  'two-sides-of-five',
  'check-quorum',
  'hint-successor',
  'hint-is-not-obeyed',
];
const names = new Set([...CENTRAL, ...readdirSync(folder).map((file) => file.replace(/\.txt$/, ''))]);

/** Returns the first sentence of the script's opening comment. */
function ruleOf(name: string): string {
  const [comment = ''] = readFileSync(fileOf(name), 'utf8').split('\n\n');
  const [sentence = ''] = comment.replaceAll(/\n?^# /gm, ' ').split(/\.(?: |$)/);
  return sentence.trim();
}

it.each([...names].map((name) => [ruleOf(name), name]))('%s [%s]', (_rule, name) => {
  const file = fileOf(name);
  const dialogue = new Dialogue();
  const replayed = replay(readFileSync(file, 'utf8'), (command) => dialogue.run(command));
  if (process.env['BATON_UPDATE_GOLDEN'] === '1') writeFileSync(file, replayed);
  expect(replayed).toBe(readFileSync(file, 'utf8'));
});
