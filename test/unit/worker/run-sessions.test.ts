import { describe, expect, it } from 'vitest';
import type { CreateSandbox } from '../../../src/core/model/messages/command.ts';
import { functionName, sandboxId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { RunSessions } from '../../../src/worker/run-sessions.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const ids = Array.from({ length: 3 * limits.rememberedRuns }, (_, i) => `later-${i}`);

function worker() {
  const clock = new ManualClock();
  const sessions = new RunSessions({ clock }, () => undefined);
  const end = (id: string, name: string, kind: 'run' | 'release', isAttached: boolean) => {
    const task = { kind, function: functionName(name), request: { isAttached } };
    sessions.open({ sandbox: sandboxId(id), task } as CreateSandbox);
    sessions.ended(sandboxId(id), { exitStatus: 0, reason: 'exit 0', log: '' });
  };
  const known = (list: readonly string[]) => list.filter((id) => sessions.get(sandboxId(id)) !== undefined);
  return { clock, end, known };
}

describe('the ended commands of a worker', () => {
  it('are bounded for each function, even if no client reads them', () => {
    const { end, known } = worker();
    end('of-another', 'blog', 'run', true);
    end('migration', 'shop', 'release', false);
    for (const id of ids) end(id, 'shop', 'run', true);
    expect(known(ids)).toEqual(ids.slice(-limits.rememberedRuns));
    expect(known(['of-another', 'migration'])).toHaveLength(2);
  });

  it('keep the output that a slow client has not read yet', () => {
    const { end, known } = worker();
    end('paged', 'shop', 'run', true);
    for (const id of ids) end(id, 'shop', 'run', false);
    expect(known(['paged'])).toEqual(['paged']);
  });

  it('are forgotten after ten minutes', () => {
    const { clock, end, known } = worker();
    end('old', 'shop', 'run', true);
    clock.advance(600_000);
    expect(known(['old'])).toEqual([]);
  });
});
