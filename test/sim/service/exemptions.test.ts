/** A rule of the service property can get weaker only together with the guarantees. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { EXEMPTIONS } from './rules/exemptions.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');

it('each exemption quotes the guarantees', () => {
  const withoutLinks = read('../../../docs/start/guarantees.md').replaceAll(/\[([^\]]+)\]\([^)]+\)/g, '$1');
  expect(Object.values(EXEMPTIONS).filter((quote) => !withoutLinks.includes(quote))).toEqual([]);
});

it('the rules name each exemption, and no other', () => {
  const rules = readdirSync(new URL('rules', import.meta.url)).map((file) => read(`rules/${file}`));
  const citations = rules.join().match(/Exemptions?(?:[\s*/,]+(?:and )?`\w+`)+/g) ?? [];
  const named = new Set(citations.join().match(/(?<=`)\w+(?=`)/g));
  expect([...named].sort()).toEqual(Object.keys(EXEMPTIONS).sort());
});
