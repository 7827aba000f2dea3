/**
 * Generates docs/reference/function-keys.md. The tables come from the keys' schemas, and this file has the
 * text between them.
 */
import { describe, expect, it } from 'vitest';
import { KEYS_OF_PART } from '../../../src/api/resources/function-keys/document.ts';
import { SHORT_KEYS } from '../../../src/api/resources/documents/keys.ts';
import { settingsWithEffect } from '../../../src/core/model/functions/settings.ts';
import { PLACEMENT } from '../../../src/core/placement/placement.ts';
import { formatted, pagePath } from './generated.ts';
import { functionKeyRows, keyTable, type KeyRow } from './key-rows.ts';

const shortKeysIn = (unit: string): string =>
  Object.entries(SHORT_KEYS)
    .filter(([, path]) => path.at(-1)?.endsWith(unit))
    .map(([short, path]) => `\`${short}\`${path.length > 1 ? ` for \`${path.join('.')}\`` : ''}`)
    .join(', ');

const INTRODUCTION = `
# Function options

\`\`\`yaml
name: hello
path: ./hello.ts
env: { GREETING: hi }
timeout: 30s
memory: 128Mi
max: 10
\`\`\`

These options apply to a [project file](../functions/variables.md#the-project-file), \`baton apply -f\`, \`baton deploy --set KEY=VALUE\` and \`PUT /v1/functions/NAME\`.

## Units

| Quantity | Plain number | With a unit | Short options, which require a unit |
| --- | --- | --- | --- |
| time | milliseconds | \`500ms\`, \`30s\`, \`1m30s\`, \`1h\` | ${shortKeysIn('Ms')} |
| size | MiB | \`128Mi\`, \`1Gi\`; \`512M\` means \`512Mi\` | ${shortKeysIn('MiB')} |
| CPU | thousandths of a core | \`500m\` | ${shortKeysIn('Millis')}; \`cpu: 0.5\` is half a core |
`;

const CALLER_SETTINGS = settingsWithEffect('restricts-callers').map((name) => `\`${name}\``);

const POLICIES = `
### Placement policies

| Policy | Chosen worker |
| --- | --- |
${Object.entries(PLACEMENT)
  .map(([name, { description }]) => `| \`${name}\` | ${description} |`)
  .join('\n')}
`;

/** In the order of the page, each with the text before its table. */
const SECTIONS: Readonly<Record<string, string>> = {
  Code: '',
  Packaging: 'The command line reads these options, and the API does not have them.',
  Requests: '',
  'Commands and processes':
    '[Jobs](../functions/jobs.md) explains these. A command is a line for the shell of up to 4096 characters, or a list of words.',
  Scaling: 'The [scaling guide](../functions/scaling.md) explains how these work together.',
  'Placement and resources': '',
  'Function settings': `
These options belong to the function, not to a [revision](../functions/deploy.md). They take effect at once, whatever share of the traffic the deployment gets. Changing only them creates no revision and runs no trial, and a rollback leaves them as they are.

As with other options, \`baton deploy PATH\` keeps a setting until \`--set KEY=VALUE\` or \`--set KEY-\` changes it, while a file or a \`PUT\` request resets those that it omits. The settings that decide who may call (${CALLER_SETTINGS.join(', ')}) stay until a deployment changes them, and the first three [outlast a deletion](../functions/access.md#a-deleted-function). A deployment with \`traffic\` below 100 keeps all that it omits. Over gRPC they are the keys of \`FunctionDocument.settings\`; without that field all stay.
`,
  Traffic:
    'These options describe the deployment, and are not part of the [revision](../functions/deploy.md).',
  'Set by the command line':
    'The command line sets these options when it packages `path`. You need them only to deploy an artifact that you have uploaded yourself.',
};

describe('docs/reference/function-keys.md', () => {
  // The leader's keys are the most important ones in the sections that have them.
  const rank = ({ key }: KeyRow): number => (KEYS_OF_PART.scaling.includes(key) ? 0 : 1);
  const rows = functionKeyRows().toSorted((a, b) => rank(a) - rank(b));

  it('has a section for every key', () => {
    expect(rows.filter(({ section = '' }) => !Object.hasOwn(SECTIONS, section))).toEqual([]);
  });

  it('lists every key with its default and range', async () => {
    const sections = Object.entries(SECTIONS).flatMap(([title, text]) => [
      `## ${title}`,
      text,
      keyTable(
        'Option',
        rows.filter(({ section }) => section === title),
      ),
      title === 'Placement and resources' ? POLICIES : '',
    ]);
    await expect(await formatted([INTRODUCTION, ...sections])).toMatchFileSnapshot(pagePath('function-keys'));
  });
});
