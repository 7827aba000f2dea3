import type { VNode } from 'preact';
import { ApiError, functionPath, post, type api } from '../../lib/api.ts';
import { useMayDeploy } from '../../lib/caller.ts';
import { duration } from '../../lib/format.ts';
import { useAction } from '../../lib/poll.ts';
import { href } from '../../lib/router.ts';
import { Body } from '../../parts/body.tsx';
import { ActionButton, Badge, Card, statusTone } from '../../parts/layout.tsx';
import { CallLogs } from '../../parts/logs.tsx';
import { Empty, ErrorNotice, Loading, Notice } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'];

export function TestCall({ fn: { name } }: TabProps): VNode {
  const call = useAction(async (form: HTMLFormElement) => {
    const { headers = '', ...request } = Object.fromEntries(new FormData(form)) as Record<string, string>;
    return post<api.InvokeFunctionReply>(`${functionPath(name)}/invoke`, {
      ...request,
      headers: headersOf(headers),
    });
  });
  const { data: reply, error, isBusy } = call;
  const callId = reply?.headers['x-call-id'];
  const outcome = reply && (
    <>
      {callId && <a href={href(['functions', name, 'requests'], { call: callId })}>Stages</a>}
      <span class="number muted">{duration(reply.durationMs)}</span>
      <Badge tone={statusTone(reply.status)}>
        {reply.status} {reply.headers['x-baton-error']}
      </Badge>
    </>
  );
  return (
    <div class="columns">
      <Card title="Request">
        <form
          class="form"
          onSubmit={(event) => {
            event.preventDefault();
            call.run(event.currentTarget);
          }}
        >
          {!useMayDeploy() && <Notice tone="warn">Test calls need a token with the role deploy.</Notice>}
          <div class="request-line">
            <label class="field">
              Method
              <select name="method">
                {METHODS.map((method) => (
                  <option key={method}>{method}</option>
                ))}
              </select>
            </label>
            <label class="field">
              Path
              <input name="path" placeholder="/orders?id=7" spellcheck={false} autocapitalize="off" />
            </label>
          </div>
          <label class="field">
            Headers
            <textarea
              name="headers"
              rows={3}
              placeholder="content-type: application/json"
              spellcheck={false}
            />
          </label>
          <label class="field">
            Body
            <textarea name="body" rows={6} spellcheck={false} />
          </label>
          <ActionButton isPrimary isBusy={isBusy}>
            Send
          </ActionButton>
        </form>
      </Card>
      <Card title="Response" tools={outcome}>
        <ErrorNotice error={error} />
        {isBusy && <Loading />}
        {reply && <Body {...reply} />}
        {callId && <CallLogs name={name} callId={callId} />}
        {!reply && !error && !isBusy && (
          <Empty icon="functions" title="No response yet">
            The request goes through a data plane, and runs the function.
          </Empty>
        )}
      </Card>
    </div>
  );
}

function headersOf(text: string): Record<string, string> {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  return Object.fromEntries(
    lines.map((line) => {
      const at = line.indexOf(':');
      if (at > 0) return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
      throw new ApiError({
        reason: 'invalid-argument',
        message: `headers: "${line}" is not NAME: VALUE`,
        hint: 'write one header in each line',
      });
    }),
  );
}
