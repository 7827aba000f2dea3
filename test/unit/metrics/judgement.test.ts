import { expect, it } from 'vitest';
import { judge, type Side } from '../../../src/core/metrics/judgement.ts';
import { VisitorTally } from '../../../src/core/metrics/visitor-tally.ts';
import { plus, type Responses } from '../../../src/core/model/messages/request-counts.ts';
import { limits } from '../../../src/lib/limits.ts';

const got = (ok: number, declined = 0, errors = 0): Responses => ({
  requests: ok + declined + errors,
  declined,
  errors,
});

function side(visitors: readonly Responses[], others = got(0)): Side {
  const tally = new VisitorTally();
  for (const [id, one] of visitors.entries()) tally.add({ rows: [{ id, ...one }], ...one });
  return { visitors: tally.counts(), ...visitors.reduce(plus, others) };
}

const SOUND = side([got(200), got(200)], got(200));

it.each([
  ['one visitor gets many 404s', 'acceptable', side([got(40), got(1, 900)]), SOUND],
  ['its only visitor gets many 404s', 'unclear', side([got(40, 900)]), SOUND],
  [
    'its only visitor gets as many 404s as on the baseline',
    'acceptable',
    side([got(20, 20)]),
    side([got(90, 90)]),
  ],
  ['two visitors lack their scripts', 'worse', side([got(10, 40), got(10, 40)]), SOUND],
  [
    'that is so beside a flood of 404s on the baseline',
    'worse',
    side([got(10, 40), got(10, 40)]),
    side([got(200), got(0, 9_000)]),
  ],
  ['its only visitor gets server errors', 'worse', side([got(20, 0, 20)]), SOUND],
  ['a flood of 404s dilutes its server errors', 'worse', side([got(20, 0, 20), got(0, 9_000)]), SOUND],
  [
    'a scanner without cookies has most of its requests',
    'acceptable',
    side([got(30)], got(0, 100)),
    side([got(3_000)], got(0, 900)),
  ],
  ['callers without cookies get 404s only from it', 'worse', side([got(30)], got(0, 100)), SOUND],
])('if %s, a canary is %s', (_case, comparison, canary, baseline) => {
  expect(judge(canary, baseline).comparison).toBe(comparison);
});

it('a full tally still finds the visitor with the most 404s', () => {
  const tally = new VisitorTally();
  for (let id = 1; id <= 1_000; id++) {
    tally.add({ rows: [{ id, ...got(5, 2) }], ...got(5, 2) });
    if (id > 500) tally.add({ rows: [{ id: 0, ...got(0, 1) }], ...got(0, 1) });
  }
  const { rows, declined } = tally.counts();
  expect([rows.length, rows[0]?.id, declined]).toEqual([limits.talliedVisitors, 0, 2_500]);
  expect(rows[0]?.declined).toBeGreaterThan(450);
});
