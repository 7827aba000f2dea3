import { describe, expect, it } from 'vitest';
import { EndpointReplica } from '../../../src/core/endpoints/endpoint-replica.ts';
import { EndpointWriter } from '../../../src/core/endpoints/endpoint-writer.ts';
import { dataPlaneId, sandboxId } from '../../../src/lib/ids.ts';
import { endpoint } from '../dispatch/fixtures.ts';

const started = endpoint(sandboxId('s-1'));

function afterStart() {
  const writer = new EndpointWriter({ epoch: 1, term: 1 });
  writer.complete();
  const earlier = writer.snapshot();
  const table = new EndpointReplica();
  table.onSnapshot(earlier, 0);
  writer.putEarly([dataPlaneId('dp1')], started, { placement: 0, delivery: 0, start: 0 });
  const copies = writer.takeEarlyCopies();
  const deliverCopy = () => copies.forEach(({ batch }) => table.onEarlyCopy(batch));
  return { writer, table, earlier, deliverCopy };
}

describe('an early copy', () => {
  it('is used before its batch, acknowledges nothing, and outlasts an earlier snapshot', () => {
    const { writer, table, earlier, deliverCopy } = afterStart();
    deliverCopy();
    table.onSnapshot(earlier, 0);
    expect([table.endpoints(), table.seq, writer.isDue]).toEqual([[started], 0, false]);
  });

  it('is ignored after the withdrawal of its endpoint, which is not delayed', () => {
    const { writer, table, deliverCopy } = afterStart();
    writer.withdraw(started.sandbox, started.revision);
    expect(writer.isDue).toBe(true);
    for (const batch of writer.takeBatches()) table.onBatch(batch, 0);
    deliverCopy();
    expect(table.endpoints()).toEqual([]);
  });
});
