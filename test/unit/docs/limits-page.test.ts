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

The limits on this page are fixed, unless a row names a setting. For example, \`baton deploy\` rejects an artifact over ${valueOf('artifactBytes')} with
\`too-large\`. [Errors](errors.md) explains each code.

Request and response bodies have no size limit: data planes stream them.

## Limits that you set

Defaults and ranges are in [function keys](function-keys.md) and [configuration](configuration.md). Both pages also give the rules for names.

| Limit | Setting | When exceeded |
| --- | --- | --- |
| Time until a function sends its response headers | function key \`timeoutMs\` | 504 \`function-timeout\`. |
| Time that a request waits for a sandbox | function key \`queueTimeoutMs\` | 503 \`no-capacity\`. |
| Concurrent requests per sandbox | function key \`concurrency\` | Further requests are queued, and more sandboxes start. |
| Sandboxes per revision | function key \`max\` | No more sandboxes start. |
| Memory per sandbox | function key \`memoryLimitMiB\` | The sandbox is killed. |
| Time for a sandbox to start | function or worker key \`startTimeoutMs\` | The start fails and is retried. |
| Time for the trial start of a new revision | control plane key \`leader.trialTimeoutMs\` | Rejected with \`trial-failed\`. |
| Revisions kept without traffic or a tag | control plane key \`leader.keptRevisions\` | The oldest are deleted. |
| CPU and memory reserved per worker | worker key \`capacity\` | Sandboxes are placed on other workers, or wait for capacity. |
| Ports for programs | worker key \`ports\` | The start fails and is retried. |
| Pause in a request body, or in reading a response | data plane key \`callerIdleMs\` | 408 \`request-timeout\`, or the connection is closed. |
| Idle time of a caller's connection | data plane key \`callerKeepAliveMs\` | The connection is closed. |
| Time to look up an unknown function name | data plane key \`lookupTimeoutMs\` | 503 \`no-leader\`. |
| Time that a stream continues after its sandbox is withdrawn | data plane key \`streamGraceMs\` | The stream is closed. |
| Time for requests to finish when a data plane stops | data plane key \`drainGraceMs\` | Their connections are closed. |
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
