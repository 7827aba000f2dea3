import { expect, it } from 'vitest';
import { adviceOf } from '../../../dashboard/src/lib/advice.ts';
import { plainText } from '../../../dashboard/src/lib/log-text.ts';
import { unauthorized, unknownFunction } from '../../../src/api/errors.ts';
import { roomError } from '../../../src/control-plane/functions/room-error.ts';
import { folded, matchesSearch } from '../../../src/core/requests/call-logs.ts';
import { functionName } from '../../../src/lib/ids.ts';

const shown = (hint = ''): string =>
  adviceOf(hint)
    .map((part) => (typeof part === 'string' ? part : `[${part.text}](${part.path.join('/')})`))
    .join('');

const down = { kind: 'down', number: 1, why: '', replaced: 2, serving: [2], nextTry: 'backoff' } as const;

it.each([
  [unknownFunction('shop').hint, 'see [all functions](functions)'],
  [unauthorized().hint, 'enter a valid token'],
  [
    roomError(functionName('shop'), down).hint,
    'baton keeps trying to start it; [the log of shop](functions/shop/logs) shows its output; to undo the change, choose revision 2 in [the revisions of shop](functions/shop/revisions)',
  ],
  ['list dead letters with baton calls --failed', 'see [the dead letters](calls)'],
  [
    'it may have expired; list the calls with baton calls',
    'it may have expired; see [the Calls page](calls)',
  ],
  ['try again, and check baton status', 'try again, and check [the Cluster page](cluster)'],
  ['after maintenance: baton uncordon ID', 'after maintenance: baton uncordon ID'],
])('only a command that no page replaces stays in the hint %j', (hint, advice) => {
  expect(shown(hint)).toBe(advice);
});

it.each([
  'a\u001b[1;31m b\u001b[0m',
  'a\u001b[38:5:196m\u001b[K b',
  'a\u001b(B\u001b[m b',
  'a \u001b]8;;https://example.com\u001b\\b\u001b]8;;\u0007',
])('the search finds %j by the text that the page shows', (text) => {
  expect(plainText(text)).toBe('a b');
  expect([matchesSearch({ text }, 'a b'), matchesSearch({ text }, 'm')]).toEqual([true, false]);
});

it.each([
  ['ΠΡΟΣΟΧΗ', 'ΠΡΟΣ'],
  ['ΛΑΘΟΣ 7', 'Σ 7'],
  ['ΛΑΘΟΣ', 'λαθος'],
  ['Ärger', 'äRG'],
])('the search finds %j by %j, although a letter’s lower case may depend on its place', (text, search) => {
  expect(matchesSearch({ text }, folded(search))).toBe(true);
});
