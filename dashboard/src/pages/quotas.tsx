/** Each quota's use against its limits. Without quotas there is no card. */
import type { VNode } from 'preact';
import type { api } from '../lib/api.ts';
import { count, memory, MIB } from '../lib/format.ts';
import { usePoll } from '../lib/poll.ts';
import { href } from '../lib/router.ts';
import { Badge, Card } from '../parts/layout.tsx';
import { Meter } from '../parts/meter.tsx';
import { ErrorNotice, Notice } from '../parts/states.tsx';

const RESOURCES = [
  ['Sandboxes', 'sandboxes', count],
  ['Memory', 'memoryMib', memory],
  ['CPU', 'cpuMillis', (millis: number) => `${millis / 1_000}`],
  ['Functions', 'functions', count],
  ['Queue', 'queueBytes', (bytes: number) => memory(bytes / MIB)],
] as const;

export function Quotas(): VNode | null {
  const { data, error } = usePoll<api.ListQuotasReply>('/v1/quotas');
  if (data === undefined || data.rows.length === 0) return null;
  return (
    <Card title="Quotas">
      <ErrorNotice error={error} />
      {data.rows.some(({ complete }) => !complete) && (
        <Notice tone="warn">The leader is still counting, so the use may be higher.</Notice>
      )}
      <ul class="quotas">
        {data.rows.map((quota) => (
          <Quota key={quota.prefix} quota={quota} />
        ))}
      </ul>
    </Card>
  );
}

function Quota({ quota }: { quota: api.Quota }): VNode {
  const { prefix, waiting } = quota;
  return (
    <li class="process" aria-label={prefix}>
      <header>
        <b>{prefix}</b>
        {waiting.length > 0 && <Badge tone="warn">at its limit</Badge>}
      </header>
      {RESOURCES.map(([label, field, format]) => {
        const { used = 0, limit } = quota[field] ?? {};
        return (
          limit !== undefined && <Meter key={field} label={label} used={used} of={limit} format={format} />
        );
      })}
      {waiting.length > 0 && (
        <p>
          Waiting for a sandbox:{' '}
          {waiting.map((name, at) => [
            at > 0 && ', ',
            <a key={name} href={href(['functions', name])}>
              {name}
            </a>,
          ])}
        </p>
      )}
    </li>
  );
}
