import { describe, expect, it } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { formatted, pagePath } from './generated.ts';
import { LIMIT_ENTRIES, SECTIONS } from './limit-entries.ts';

type Units = readonly (readonly [size: number, name: string])[];

const BYTES: Units = [
  [2 ** 30, 'GiB'],
  [2 ** 20, 'MiB'],
  [2 ** 10, 'KiB'],
  [1, 'bytes'],
];
const TIMES: Units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
  [1, 'ms'],
];

/** The unit is the last word of the key. */
function valueOf(key: keyof typeof limits): string {
  const value = limits[key];
  const inUnits = (units: Units): string => {
    const [size, name] = units.find(([one]) => value % one === 0) ?? [1, ''];
    return `${value / size} ${name}`;
  };
  if (/Bytes($|Per)/.test(key)) return inUnits(BYTES);
  if (key.endsWith('Ms')) return inUnits(TIMES);
  if (key.endsWith('MiB')) return `${value} MiB`;
  return `${value.toLocaleString('en-US')}${key.endsWith('Chars') ? ' characters' : ''}`;
}

const INTRODUCTION = `
# Limits

These limits are fixed, unless a row names a setting. [Function keys](function-keys.md) and [configuration](configuration.md) have the timeouts and sizes that you set. A limit is no tested capacity: see the [sizes that were run](../operate/hosts.md#tested-sizes).

A code such as \`too-large\` means that the request is rejected with that [error](errors.md).
`;

function section(title: (typeof SECTIONS)[number]): string {
  const keys = (Object.keys(LIMIT_ENTRIES) as (keyof typeof limits)[]).filter(
    (key) => LIMIT_ENTRIES[key][0] === title,
  );
  const rows = keys.map((key) => {
    const [, limit, beyond, setting] = LIMIT_ENTRIES[key];
    return `| ${limit} | ${valueOf(key)} | ${beyond}${setting === undefined ? '' : ` Setting: ${setting}.`} |`;
  });
  const note =
    title === 'Internal' ? 'These limits affect throughput only. Reaching one causes no error.\n\n' : '';
  return `## ${title}\n\n${note}| Limit | Value | When exceeded |\n| --- | --- | --- |\n${rows.join('\n')}`;
}

describe('docs/reference/limits.md', () => {
  it('lists every limit with its value in the code', async () => {
    expect(Object.keys(LIMIT_ENTRIES).sort()).toEqual(Object.keys(limits).sort());
    const page = await formatted([INTRODUCTION, ...SECTIONS.map(section)]);
    await expect(page).toMatchFileSnapshot(pagePath('limits'));
  });
});
