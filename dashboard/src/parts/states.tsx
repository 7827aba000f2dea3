/** The loading, empty and error states of every view. */
import type { ComponentChildren, VNode } from 'preact';
import type { ApiError } from '../lib/api.ts';
import { sentence } from '../lib/format.ts';
import type { Loaded } from '../lib/poll.ts';
import { Icon, type IconName } from './icon.tsx';

/** After these errors, earlier data is wrong and not just old. */
const FINAL = new Set(['not-found', 'forbidden']);

/** Shows the data, and keeps it while the cluster does not respond. */
export function Await<T>({
  of: { data, error },
  children,
}: {
  of: Loaded<T>;
  children: (data: T) => ComponentChildren;
}): VNode {
  if (error !== undefined && (data === undefined || FINAL.has(error.reason)))
    return <Failure error={error} />;
  if (data === undefined) return <Loading />;
  return (
    <>
      {error && (
        <p class="stale" role="status">
          Not up to date: {error.message}.
        </p>
      )}
      {children(data)}
    </>
  );
}

export function Loading(): VNode {
  return (
    <div class="loading" role="status" aria-label="Loading">
      <i />
      <i />
      <i />
      <i />
    </div>
  );
}

export function Empty(props: {
  icon: IconName;
  title: string;
  command?: string;
  children?: ComponentChildren;
}): VNode {
  return (
    <div class="state">
      <Icon name={props.icon} />
      <h3>{props.title}</h3>
      {props.children && <p>{props.children}</p>}
      {props.command && <code class="command">{props.command}</code>}
    </div>
  );
}

export function Failure({ error }: { error: ApiError }): VNode {
  return (
    <div class="state bad" role="alert">
      <Icon name="alert" />
      <h3>{sentence(error.message)}</h3>
      <p>
        {error.hint && `${sentence(error.hint)}. `}
        {!FINAL.has(error.reason) && 'This page keeps trying.'}
      </p>
    </div>
  );
}

export function Notice({
  tone,
  children,
}: {
  tone: 'good' | 'warn' | 'bad';
  children: ComponentChildren;
}): VNode {
  return (
    <p class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      {children}
    </p>
  );
}

export function ErrorNotice({ error }: { error: ApiError | undefined }): VNode | null {
  if (error === undefined) return null;
  return (
    <Notice tone="bad">
      {sentence(error.message)}. {error.hint && `${sentence(error.hint)}.`}
    </Notice>
  );
}
