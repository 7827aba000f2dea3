import type { VNode } from 'preact';
import type { api } from '../../lib/api.ts';
import { duration, percent } from '../../lib/format.ts';
import { Notice } from '../../parts/states.tsx';
import { servedShare } from './fallback.ts';
import type { TabProps } from './tab.ts';

const COLORS = 4;
/** As in the alert `BatonFunctionErrors`. */
const BAD_ERROR_RATE = 0.05;
/** As in the comparison of a canary with its baseline. */
const NEGLIGIBLE = 0.01;

/** Marks a rate that is high, or above that of another revision with traffic. */
export function ErrorRate({
  of,
  period,
  metrics,
}: { of: api.RequestFigures; period: 'recent' | 'total' } & Pick<TabProps, 'metrics'>): VNode {
  const rates = (metrics.data?.rows[0]?.revisions ?? []).flatMap(({ traffic, metrics: other }) =>
    traffic > 0 && other?.[period]?.requests ? other[period].errorRate : [],
  );
  const isBad = of.errorRate > Math.min(BAD_ERROR_RATE, ...rates.map((rate) => rate + NEGLIGIBLE));
  return isBad ? <strong class="alarm">{percent(of.errorRate)}</strong> : <>{percent(of.errorRate)}</>;
}

/** The revisions that serve, as parts of one bar. */
export function TrafficSplit({ fn, metrics }: TabProps): VNode {
  const serving = fn.revisions
    .map(({ number, traffic }) => ({ number, traffic: servedShare(fn, number, traffic) }))
    .filter(({ traffic }) => traffic > 0);
  const figures = metrics.data?.rows[0]?.revisions ?? [];
  return (
    <div class="traffic">
      <div class="split" aria-hidden="true">
        {serving.map(({ number, traffic }, at) => (
          <i key={number} class={`part-${at % COLORS}`} style={{ flexGrow: traffic }} />
        ))}
      </div>
      <ul aria-label="Traffic split">
        {serving.map(({ number, traffic }, at) => {
          const recent = figures.find(({ revision }) => revision === number)?.metrics?.recent;
          return (
            <li key={number}>
              <i class={`dot part-${at % COLORS}`} />
              <b>
                Revision {number}: {traffic} %
              </b>
              {recent !== undefined && recent.requests > 0 && (
                <span class="muted">
                  <ErrorRate of={recent} period="recent" metrics={metrics} /> errors, p99{' '}
                  {duration(recent.p99Ms)}
                </span>
              )}
            </li>
          );
        })}
        {fn.fallback && (
          <li class={fn.fallback.failure ? 'alarm' : 'muted'}>
            Revision {fn.fallback.revision} {fn.fallback.failure ? 'does not start' : 'has no sandbox yet'}
          </li>
        )}
      </ul>
      {fn.canary && <CanaryState canary={fn.canary} />}
    </div>
  );
}

function CanaryState({ canary: { revision, state, step, steps, reason } }: { canary: api.Canary }): VNode {
  const phase = state === 'running' ? `step ${step + 1} of ${steps.length}` : state.replace('-', ' ');
  return (
    <Notice tone={state === 'rolled-back' ? 'bad' : state === 'completed' ? 'good' : 'warn'}>
      <b>
        Canary of revision {revision}, {phase}
      </b>
      {reason && `: ${reason}`}
    </Notice>
  );
}
