import { describe, expect, it } from 'vitest';
import { EVENT_KINDS } from '../../../src/core/leader/event-kinds.ts';
import { tableRows } from './tables.ts';

describe('docs/reference/events.md', () => {
  it('describes every kind of event, and no other', () => {
    const rows = tableRows('docs/reference/events.md', 'Kind');
    expect(rows.map((row) => row['Kind'])).toEqual([...EVENT_KINDS]);
    for (const row of rows) expect(row['Recorded when'], row['Kind']).not.toBe('');
  });
});
