import { expect, it } from 'vitest';
import { groupsOf } from '../../../dashboard/src/lib/problem-groups.ts';

const problem = (subject: string, text: string, severity = 'warning') => ({
  kind: 'host',
  subject,
  severity,
  message: `the host ${subject} ${text}`,
});

it('groups the problems that differ only in their subject and numbers', () => {
  const groups = groupsOf([
    problem('a', 'is silent for 5 s'),
    problem('b.example', 'runs twice'),
    problem('10.0.0.3', 'is silent for 70 s'),
    problem('d', 'is silent for 5 s', 'critical'),
  ]);
  expect(groups.map((group) => group.map(({ subject }) => subject))).toEqual([
    ['a', '10.0.0.3'],
    ['b.example'],
    ['d'],
  ]);
});
