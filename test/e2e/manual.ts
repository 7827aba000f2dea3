/** Reads commands from the manual, so that tests run what users copy. */
import { readFileSync } from 'node:fs';

/** The shell blocks of a page's section, with those of its subsections. */
export function commandsOf(page: string, heading: string): string[] {
  const section = readFileSync(page, 'utf8').split(`\n## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  return Array.from(section.matchAll(/```sh\n(.*?)```/gs), ([, block = '']) => block);
}
