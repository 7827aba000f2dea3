/** Without `--dev`, a command that a hint suggests would change another cluster, such as production. */
import { Command } from 'commander';
import { expect, it } from 'vitest';
import { Context } from '../../../src/cli/context.ts';
import type { Terminal } from '../../../src/cli/terminal/terminal.ts';
import { roomError } from '../../../src/control-plane/functions/room-error.ts';
import { Problem } from '../../../src/dev/dev-output.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { functionName } from '../../../src/lib/ids.ts';

function printedBy(print: (terminal: Terminal) => void): string {
  let printed = '';
  const add = (text: string | Uint8Array): void => void (printed += text.toString());
  print({ out: add, err: add, ask: undefined, screen: { columns: 200, hasColor: false } });
  return printed;
}

const errorOfDev = (error: Error): string =>
  printedBy((terminal) => new Problem({ terminal, signal: new AbortController().signal }).print(error));

it('a command with --dev adds it to the hints in its messages and summaries', () => {
  const printed = printedBy((terminal) => {
    const context = new Context(terminal, new Command().setOptionValue('dev', true));
    context.progress('set one: baton secret set api KEY');
    context.summary({}, String, (layout) => layout.item('bad', 'failing', 'run baton rollback api'));
  });
  expect(printed).toContain('set one: baton --dev secret set api KEY\n');
  expect(printed).toContain('run baton --dev rollback api\n');
});

it('baton dev suggests commands with --dev, and no rollback', () => {
  const wait = {
    kind: 'down',
    number: 2,
    replaced: 1,
    serving: [],
    why: 'exit 1',
    nextTry: 'backoff',
  } as const;
  expect(errorOfDev(roomError(functionName('api'), wait))).toMatch(
    /; baton --dev logs api shows its output\n$/,
  );
});

it('baton dev sends the user to .env.local for a secret', () => {
  const hint = 'set the values with baton secret set';
  expect(errorOfDev(new BatonError('invalid-argument', 'secrets', { hint }))).toContain('with .env.local\n');
});
