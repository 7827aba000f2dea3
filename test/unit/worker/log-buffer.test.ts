/** Lines that are not on disk yet. */
import { describe, expect, it } from 'vitest';
import type { LogQuery, LogReply } from '../../../src/core/model/messages/query.ts';
import { LogBuffer } from '../../../src/core/worker/log-buffer.ts';
import { LogSearch } from '../../../src/core/worker/log-search.ts';
import { functionUid, sandboxId } from '../../../src/lib/ids.ts';

const sourceOf = (uid: number) => ({ uid: functionUid(uid), name: `f${uid}`, revision: 1 });

function say(logs: LogBuffer, sandbox: string, text: string): void {
  logs.add({ sandbox: sandboxId(sandbox), stream: 'stdout', text, wallMs: 5 });
}

function query(logs: LogBuffer, more: Partial<LogQuery> = {}): LogReply {
  const search = new LogSearch({ uid: functionUid(0), sandbox: '', after: 0, limit: 1_000, ...more });
  logs.search(search);
  return search.reply();
}

describe('the log of a worker', () => {
  it('keeps the lines of a quiet function when it is full, and counts those that the noisy one loses', () => {
    const logs = new LogBuffer(0, 10_000);
    logs.belongsTo(sandboxId('quiet'), sourceOf(7));
    logs.belongsTo(sandboxId('noisy'), sourceOf(8));
    say(logs, 'quiet', 'last words');
    logs.end(sandboxId('quiet'));
    for (let n = 0; n < 500; n++) say(logs, 'noisy', 'hello');
    expect(logs.size).toBeLessThanOrEqual(10_000);
    expect(query(logs, { uid: functionUid(7) })).toMatchObject({
      lines: [{ text: 'last words' }],
      dropped: 0,
    });
    const { lines, dropped, cursor } = query(logs, { uid: functionUid(8) });
    expect(lines.length + dropped).toBe(500);
    expect(query(logs, { after: cursor })).toMatchObject({ lines: [], discarded: [] });
  });

  it('says that there is more, until there is none', () => {
    const logs = new LogBuffer();
    for (let n = 0; n < 25; n++) say(logs, 's1', `${n}`);
    const texts: string[] = [];
    let page = query(logs, { limit: 10 });
    for (; page.more; page = query(logs, { limit: 10, after: page.cursor }))
      texts.push(...page.lines.map(({ text }) => text));
    texts.push(...page.lines.map(({ text }) => text));
    expect(texts).toEqual(Array.from({ length: 25 }, (_, n) => `${n}`));
  });

  it('goes on for who follows, also in the worker’s next incarnation', () => {
    const before = new LogBuffer(1_000);
    say(before, 's1', 'before');
    const after = new LogBuffer(2_000);
    say(after, 's2', 'after');
    expect(query(after, { after: query(before).cursor }).lines).toMatchObject([{ text: 'after' }]);
  });

  it('gives each new line of a function once to be saved, those of a trial when it is adopted', () => {
    const logs = new LogBuffer();
    logs.belongsTo(sandboxId('other'), sourceOf(7));
    say(logs, 'trial', 'loading');
    say(logs, 'other', 'a');
    const saved = (): string[] =>
      logs.unsaved().flatMap((owner) => {
        const { lines } = logs.beginSaving(owner, 1_000);
        expect(query(logs, { uid: owner.uid }).lines, 'lines that are being saved').toEqual(lines);
        logs.endSaving(true);
        return lines.map(({ text }) => text);
      });
    expect(saved()).toEqual(['a']);
    logs.belongsTo(sandboxId('trial'), sourceOf(8));
    say(logs, 'other', 'b');
    expect(saved()).toEqual(['loading', 'b']);
    expect(saved()).toEqual([]);
  });
});
