/** The memory and the CPU that a function's sandboxes use now. */
import type { VNode } from 'preact';
import type { api } from '../../lib/api.ts';
import { count, memory } from '../../lib/format.ts';
import { Card } from '../../parts/layout.tsx';
import { Meter } from '../../parts/meter.tsx';

const sandboxesOf = ({ metrics }: api.RevisionMetrics): number =>
  (metrics?.ready ?? 0) + (metrics?.starting ?? 0) + (metrics?.stopping ?? 0);

export function Resources({ of: { revisions, processes } }: { of: api.FunctionMetrics }): VNode {
  const running = revisions.filter((one) => sandboxesOf(one) > 0);
  const note = processes.length > 0 && <span class="muted">without background processes</span>;
  return (
    <Card title="Memory and CPU" tools={note}>
      {running.length === 0 ? (
        <p class="muted padded">No sandbox is running.</p>
      ) : (
        running.toReversed().map((one) => <Revision key={one.revision} of={one} />)
      )}
    </Card>
  );
}

/** The limit applies to each sandbox, so the largest one shows how near a kill is. */
function Revision({ of }: { of: api.RevisionMetrics }): VNode {
  const { memoryMib = 0, largestMemoryMib, cpuMillis } = of.metrics ?? {};
  const sandboxes = sandboxesOf(of);
  return (
    <div class="resources">
      <p>
        <b>Revision {of.revision}</b>
        <small>
          {count(sandboxes)} {sandboxes === 1 ? 'sandbox' : 'sandboxes'}
          {sandboxes > 1 && ` with ${memory(memoryMib)} in all`}
        </small>
      </p>
      <p>
        <b class="number">{cpuMillis === undefined ? '–' : `${(cpuMillis / 1_000).toFixed(2)} cores`}</b>
        <small>CPU in use</small>
      </p>
      {largestMemoryMib === undefined || of.memoryLimitMib === undefined ? (
        <p class="muted">The memory is not measured yet.</p>
      ) : (
        <Meter
          label={sandboxes === 1 ? 'Memory and its limit' : 'Largest sandbox and its limit'}
          used={largestMemoryMib}
          of={of.memoryLimitMib}
          format={memory}
        />
      )}
    </div>
  );
}
