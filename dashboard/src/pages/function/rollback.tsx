/** Moves all traffic to one revision, and reports the result for as long as it is true. */
import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import { ApiError, asApiError, functionPath, post, withQuery, type api } from '../../lib/api.ts';
import { useAction, type Action } from '../../lib/poll.ts';
import { Message } from '../../parts/states.tsx';
import { FailureToast, Toast } from '../../parts/toast.tsx';
import { fallbackText } from './fallback.ts';

export interface Rollback {
  readonly to: number;
  /** As the user saw the function: a deployment since then makes the rollback fail. */
  readonly from: number;
  readonly ifGeneration: number;
}

type RollbackAction = Action<Rollback, api.RouteFunctionReply> & { readonly last: Rollback | undefined };

export function useRollback(name: string): RollbackAction {
  const last = useRef<Rollback | undefined>(undefined);
  const action = useAction(async (rollback: Rollback) => {
    const { to, ifGeneration } = (last.current = rollback);
    try {
      const path = withQuery(`${functionPath(name)}/rollback`, { ifGeneration });
      return await post<api.RouteFunctionReply>(path, { to });
    } catch (error) {
      if (asApiError(error).fields.path !== 'ifGeneration') throw error;
      const message = `${name} had changed meanwhile, so no traffic was moved`;
      throw new ApiError({ reason: 'conflict', message, hint: 'check the revisions, and choose again' });
    }
  });
  return { ...action, last: last.current };
}

export function RollbackResult({ of, fn }: { of: RollbackAction; fn: api.FunctionMessage }): VNode | null {
  const { isBusy, data, error, last } = of;
  // An error must not return when its revision later scales to zero.
  const ended = useRef<ApiError | undefined>(undefined);
  if (last === undefined) return null;
  const { to, ifGeneration } = last;
  if (isBusy)
    return (
      <Toast key="busy" tone="warn">
        Moving the traffic to revision {to}…
      </Toast>
    );
  if (data !== undefined) {
    if (fn.generation !== data.generation || fn.fallback !== undefined) return null;
    const late = data.laggards.join(', ');
    const lost = data.discardedDatabases?.paths.join(', ');
    return (
      <Toast key="moved" tone={late || lost ? 'warn' : 'good'}>
        All traffic was moved to revision {to}.
        {late && ` ${late} did not confirm in time and may still serve the previous one.`}
        {lost && ` The rows of the SQLite database ${lost} are lost, because it was outside a volume.`}
      </Toast>
    );
  }
  // After a timeout, the change is stored and may still take effect.
  if (error?.reason !== 'timeout') return <FailureToast action="Moving the traffic" error={error} />;
  const { traffic = 0, ready = 0 } = fn.revisions.find(({ number }) => number === to) ?? {};
  const hasStarted = traffic === 100 && ready > 0 && fn.fallback === undefined;
  if (hasStarted || fn.generation > ifGeneration + 1) ended.current = error;
  if (ended.current === error) return null;
  const message = fn.fallback?.failure ? fallbackText(fn.fallback) : error.message;
  return (
    <Toast key="stored" tone="bad">
      <Message of={{ message, hint: error.hint }} />
    </Toast>
  );
}
