/** The last failed requests of a function, each with its log lines. */
import type { VNode } from 'preact';
import { withQuery, type api } from '../../lib/api.ts';
import { clock, duration } from '../../lib/format.ts';
import { usePoll } from '../../lib/poll.ts';
import { href } from '../../lib/router.ts';
import { Card } from '../../parts/layout.tsx';
import { CallLogs } from '../../parts/logs.tsx';
import { Await } from '../../parts/states.tsx';
import { Steady } from '../../parts/steady.tsx';
import { Beginning, Outcome, requestLine, Unanswered } from './requests.tsx';

const SHOWN = 3;
/** Under load, each reply has other requests, and their lines take time to read. */
const EVERY_MS = 10_000;

export function Failures({ name }: { name: string }): VNode {
  const failed = usePoll<api.ListRequestsReply>(
    withQuery('/v1/requests', { function: name, failed: true, limit: SHOWN }),
    EVERY_MS,
  );
  const all = <a href={href(['functions', name, 'requests'], { show: 'failed' })}>All failed requests</a>;
  return (
    <Card title="Last failed requests" tools={all}>
      <Unanswered of={failed} />
      <Await of={failed}>
        {({ rows }) =>
          rows.length === 0 ? (
            <p class="muted padded">No failed request is recorded.</p>
          ) : (
            <FailureList name={name} requests={rows.toReversed()} />
          )
        }
      </Await>
      <Beginning of={failed} />
    </Card>
  );
}

function FailureList({ name, requests }: { name: string; requests: readonly api.RequestRecord[] }): VNode {
  const items = requests.map((request) => (
    <li key={`${request.callId} ${request.wallMs}`}>
      <p class="request">
        <Outcome request={request} />
        <a href={href(['functions', name, 'requests'], { show: 'failed', call: request.callId })}>
          <code>{requestLine(request)}</code>
        </a>
        <span class="muted">
          {clock(request.wallMs)}, {duration(request.durationMs)}
          {request.revision > 0 && `, revision ${request.revision}`}
        </span>
      </p>
      <CallLogs name={name} callId={request.callId} />
    </li>
  ));
  return (
    <Steady rows={items} noun="failure">
      {(rows) => <ol class="failures">{rows}</ol>}
    </Steady>
  );
}
