/** `baton trigger --from` reports what the leader did. */
import { expect, it } from 'vitest';
import { runTrigger } from '../../../src/cli/commands/functions/trigger.ts';
import type { Context } from '../../../src/cli/context.ts';

it.each([['continues the trigger', '', 'job: T continues from first']])(
  'a leader that %s',
  async (_, id, text) => {
    let printed = '';
    const context = {
      value: (_value: unknown, table: () => string) => (printed += table()),
      progress: (line: string) => (printed += line),
      withClient: () => Promise.resolve({ id, trigger: 'T' }),
    } as unknown as Context;
    await runTrigger(context, 'job', { index: 0, from: 'first' });
    expect(printed).toContain(text);
  },
);
