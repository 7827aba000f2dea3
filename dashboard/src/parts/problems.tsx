/** The cluster's problems, with one banner for equal ones. */
import type { VNode } from 'preact';
import type { api } from '../lib/api.ts';
import { groupsOf } from '../lib/problem-groups.ts';
import { Message, Notice } from './states.tsx';

export function Problems({ of }: { of: readonly api.Problem[] }): VNode {
  return (
    <>
      {groupsOf(of).map((group) => {
        const [first] = group;
        const tone = first.severity === 'critical' ? 'bad' : 'warn';
        return group.length === 1 ? (
          <Notice key={first.message} tone={tone}>
            <Message of={first} />
          </Notice>
        ) : (
          <div
            key={`${first.kind} ${first.subject}`}
            class={`notice ${tone}`}
            role={tone === 'bad' ? 'alert' : 'status'}
          >
            <details>
              <summary>
                {first.message} <b>and {group.length - 1} more of this kind</b>
              </summary>
              {group.map((one) => (
                <p key={one.message}>
                  <Message of={one} />
                </p>
              ))}
            </details>
          </div>
        );
      })}
    </>
  );
}
