import { describe, expect, it } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { docCommentsOf, type DocComment } from './doc-comments.ts';
import { formatted, pagePath } from './generated.ts';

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
  if (key.endsWith('Percent')) return `${value} %`;
  if (key.endsWith('MiB')) return `${value} MiB`;
  return `${value.toLocaleString('en-US')}${key.endsWith('Chars') ? ' characters' : ''}`;
}

const INTRODUCTION = `
# Limits

These limits are fixed, unless a row names a setting. [Function options](function-keys.md) and [configuration](configuration.md) have the timeouts and sizes that you set. A limit is no tested capacity: see the [sizes that were run](../operate/hosts.md#sizing).

A code such as \`too-large\` means that the request is rejected with that [error](errors.md).
`;

const TAGS = new Set(['exceeded', 'setting', 'remarks']);

const keyOf = ({ definition }: DocComment): keyof typeof limits =>
  definition.split(':')[0] as keyof typeof limits;

const described = docCommentsOf('src/lib/limits.ts').filter((comment) => keyOf(comment) in limits);

function row(comment: DocComment): string {
  const { exceeded, setting } = comment.tags;
  const beyond = setting === undefined ? exceeded : `${exceeded} Setting: ${setting}`;
  return `| ${comment.text.replace(/\.$/, '')} | ${valueOf(keyOf(comment))} | ${beyond} |`;
}

function section(title: string): string {
  const rows = described.filter((comment) => comment.section === title).map(row);
  const note =
    title === 'Internal' ? 'These limits affect throughput only. Reaching one causes no error.\n\n' : '';
  return `## ${title}\n\n${note}| Limit | Value | When exceeded |\n| --- | --- | --- |\n${rows.join('\n')}`;
}

describe('docs/reference/limits.md', () => {
  it('has a text for every limit: a doc comment with @exceeded, and at most @setting and @remarks', () => {
    const complete = described.filter(
      ({ text, tags }) =>
        text !== '' && 'exceeded' in tags && Object.keys(tags).every((tag) => TAGS.has(tag)),
    );
    expect(complete.map(keyOf)).toEqual(Object.keys(limits));
  });

  it('lists every limit with its value in the code', async () => {
    const titles = new Set(described.map((comment) => comment.section));
    const page = await formatted([INTRODUCTION, ...[...titles].map(section)]);
    await expect(page).toMatchFileSnapshot(pagePath('limits'));
  });
});
