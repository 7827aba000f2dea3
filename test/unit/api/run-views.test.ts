import { expect, it } from 'vitest';
import { programOf } from '../../../src/api/resources/views/runs.ts';

it.each([
  ['psql -c "select 1"', 'psql'],
  ['PGPASSWORD=sesame HOST=$DB psql', 'psql'],
  ["PGPASSWORD='open the door' psql", 'PGPASSWORD'],
  ['A=1 PGPASSWORD="open sesame" psql', 'PGPASSWORD'],
  ['PGPASSWORD=open\\ sesame psql', 'PGPASSWORD'],
  ['PGPASSWORD=$(echo sesame) psql', 'PGPASSWORD'],
])('a view token and the audit list see no part of a value in %s', (command, shown) => {
  expect(programOf(command)).toBe(shown);
});
