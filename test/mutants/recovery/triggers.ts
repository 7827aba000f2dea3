/** Bugs of schedules. */
import type { Edit, Mutant } from '../mutant.ts';

const TICKS = 'src/core/triggers/ticks.ts';
const SCHEDULE = 'src/control-plane/triggers/schedule.ts';

const mutant = (id: string, title: string, edit: Edit): Mutant => ({
  id,
  group: 'recovery',
  title,
  source: 'own',
  edits: [edit],
  checks: ['tests'],
  tests: ['test/sim/calls/triggers.test.ts'],
});

export const triggers: readonly Mutant[] = [
  mutant('tick-id-from-clock', 'a new leader enqueues a tick again under another id', {
    file: SCHEDULE,
    find: "['tick', this.owner.key, `${tickMs}`]",
    replace: "['tick', this.owner.key, `${this.host.clock.wall()}`]",
  }),
  mutant('chosen-tick-forgotten', 'a new leader does not enqueue the tick that its predecessor had chosen', {
    file: SCHEDULE,
    find: 'cursor: decodeCursor(record.meta),',
    replace: 'cursor: { ...decodeCursor(record.meta), chosen: undefined },',
  }),
  mutant('failover-is-an-outage', 'a tick that a failover has delayed counts as missed', {
    file: TICKS,
    find: 'judgedMs - tickMs > limits.tickGraceMs',
    replace: 'judgedMs - tickMs > 0',
  }),
];
