/** A request to the function, and its response. Both stay while the user visits other views. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { functionPath, post, type api } from '../../lib/api.ts';
import { useMayDeploy } from '../../lib/caller.ts';
import { duration } from '../../lib/format.ts';
import { Memory } from '../../lib/memory.ts';
import { useAction } from '../../lib/poll.ts';
import { href } from '../../lib/router.ts';
import { Body } from '../../parts/body.tsx';
import { ActionButton, Badge, Card, statusTone } from '../../parts/layout.tsx';
import { CallLogs } from '../../parts/logs.tsx';
import { Empty, ErrorNotice, Loading, Notice } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'];

type Fields = Readonly<Record<'method' | 'path' | 'rawHeaders' | 'body', string>>;

const EMPTY: Fields = { method: 'GET', path: '', rawHeaders: '', body: '' };
const forms = new Memory<Fields>();
const replies = new Memory<api.InvokeFunctionReply | undefined>();

export function TestCall({ fn: { name } }: TabProps): VNode {
  const { run, error, isBusy } = useAction(async (fields: Fields) => {
    replies.set(name, undefined);
    replies.set(name, await post<api.InvokeFunctionReply>(`${functionPath(name)}/invoke`, fields));
  });
  const reply = replies.get(name);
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
        <Form name={name} isBusy={isBusy} onSend={run} />
      </Card>
      <Card title="Response" tools={outcome} subject={reply ?? error ?? isBusy}>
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

function Form(props: { name: string; isBusy: boolean; onSend: (fields: Fields) => void }): VNode {
  const { name, isBusy, onSend } = props;
  const current = (): Fields => forms.get(name) ?? EMPTY;
  const [fields, setFields] = useState(current);
  const bound = (key: keyof Fields): { value: string; onInput: (event: Event) => void } => ({
    value: fields[key],
    onInput: ({ target }) =>
      setFields(forms.set(name, { ...current(), [key]: (target as HTMLInputElement).value })),
  });
  const submit = (event: Event): void => {
    event.preventDefault();
    onSend(fields);
  };
  // Without `autocomplete`, the browser writes the fields, and so their credentials, to its session files.
  return (
    <form class="form" autocomplete="off" onSubmit={submit}>
      {!useMayDeploy() && <Notice tone="warn">Test calls need a token with the role deploy.</Notice>}
      <div class="request-line">
        <label class="field">
          Method
          <select {...bound('method')}>
            {METHODS.map((method) => (
              <option key={method}>{method}</option>
            ))}
          </select>
        </label>
        <label class="field">
          Path
          <input {...bound('path')} placeholder="/orders?id=7" spellcheck={false} autocapitalize="off" />
        </label>
      </div>
      <label class="field">
        Headers
        <textarea
          {...bound('rawHeaders')}
          rows={3}
          placeholder="content-type: application/json"
          spellcheck={false}
        />
      </label>
      <label class="field">
        Body
        <textarea {...bound('body')} rows={6} spellcheck={false} />
      </label>
      <ActionButton isPrimary isBusy={isBusy}>
        Send
      </ActionButton>
    </form>
  );
}
