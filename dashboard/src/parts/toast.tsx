/**
 * The result of an action. It lies over the page, so it is in view wherever the button was, and moves no row.
 */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { ApiError } from '../lib/api.ts';
import { Store, useStore } from '../lib/store.ts';
import { Message } from './states.tsx';

const SHOWN_MS = 30_000;

/** Only the latest is shown. */
const current = new Store<object | undefined>(undefined);

/** An error stays until it is dismissed. The caller removes a toast whose text is no longer true. */
export function Toast(props: { tone: 'good' | 'warn' | 'bad'; children: ComponentChildren }): VNode | null {
  const { tone, children } = props;
  const [id] = useState({});
  const isShown = useStore(current) === id;
  useLayoutEffect(() => current.set(id), []);
  useEffect(() => {
    if (!isShown || tone === 'bad') return undefined;
    const timer = setTimeout(() => current.set(undefined), SHOWN_MS);
    return () => clearTimeout(timer);
  }, [isShown, tone]);
  if (!isShown) return null;
  return (
    <div class={`notice toast ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <p>{children}</p>
      <button class="quiet" aria-label="Dismiss" onClick={() => current.set(undefined)}>
        ✕
      </button>
    </div>
  );
}

/** @param props.action such as "The retry". The text reports a past event, so it stays true. */
export function FailureToast({
  action,
  error,
}: {
  action: string;
  error: ApiError | undefined;
}): VNode | null {
  if (error === undefined) return null;
  return (
    <Toast tone="bad">
      <b>{action} ended with an error:</b> <Message of={error} />
    </Toast>
  );
}
