/** A function's keys in groups, with units. The names are those of a project file. */
import type { ComponentChildren, VNode } from 'preact';
import { count, dateTime, duration, memory, MIB } from '../../lib/format.ts';
import { SETTING_EFFECTS, type SettingEffect } from '../../lib/setting-effects.ts';
import { Card } from '../../parts/layout.tsx';
import type { TabProps } from './tab.ts';

/** A key belongs to the first group that matches its name or, for a function setting, its effect. */
const GROUPS: readonly (readonly [title: string, keys: RegExp | undefined, ...effects: SettingEffect[]])[] = [
  ['Code', /^(runtime|artifact.*|entry|command|args|image|user|port|ready)$/],
  ['Commands', /^(release.*|processes|web)$/],
  ['Variables', /^(env|secrets)$/],
  ['Requests', /^(timeout|queue|concurrency|loadBalancing|affinity|buffer|maxBody)/, 'shapes-http'],
  ['Access and calls', undefined, 'restricts-callers', 'restricts-requests', 'other'],
  ['Scaling', /^(min|max|initial|activation|target|stable|panic|scale|burst|keepPaused|clone|allowShared)/],
  ['Sandboxes', /./],
];
/** They are shown elsewhere on the page. */
const OMITTED = new Set(['name', 'routes']);

type Entry = readonly [key: string, value: unknown];

const isEmpty = (value: unknown): boolean =>
  value === '' || value === null || (typeof value === 'object' && Object.keys(value).length === 0);

function groupOf(key: string): string | undefined {
  const effect = SETTING_EFFECTS[key];
  return GROUPS.find(
    ([, keys, ...effects]) => keys?.test(key) === true || effects.some((one) => one === effect),
  )?.[0];
}

export function Configuration({ fn }: Pick<TabProps, 'fn'>): VNode {
  // An empty list of host ports closes them all.
  const entries = Object.entries(fn.spec ?? {}).filter(
    ([key, value]) => !OMITTED.has(key) && (key === 'hostPorts' || !isEmpty(value)),
  );
  const groups = GROUPS.map(([title]) => ({
    title,
    own: entries.filter(([key]) => groupOf(key) === title),
  }));
  return (
    <Card title={`Configuration of revision ${fn.revision}`}>
      <div class="configuration">
        {groups
          .filter(({ own }) => own.length > 0)
          .map(({ title, own }) => (
            <div key={title}>
              <h3>{title}</h3>
              <Entries of={own} />
            </div>
          ))}
      </div>
    </Card>
  );
}

/** Inner keys get rows of their own, as in `async.attempts`. */
function flattened([key, value]: Entry): Entry[] {
  const isList = Array.isArray(value) && value.every((item) => typeof item !== 'object');
  if (typeof value !== 'object' || value === null || isList) return [[key, value]];
  return Object.entries(value).flatMap(([inner, leaf]) => flattened([`${key}.${inner}`, leaf]));
}

function Entries({ of }: { of: readonly Entry[] }): VNode {
  return (
    <dl>
      {of.flatMap(flattened).map(([key, value]) => (
        <div key={key}>
          <dt>{key}</dt>
          <dd>{shown(key, value)}</dd>
        </div>
      ))}
    </dl>
  );
}

function shown(key: string, value: unknown): ComponentChildren {
  if (Array.isArray(value))
    return value.length === 0 ? 'none' : <code>{value.join(/^(command|args)$/.test(key) ? ' ' : ', ')}</code>;
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value === 'number') return <span title={`${value}`}>{quantity(key, value)}</span>;
  const text = String(value);
  return <code title={text}>{key === 'artifact' ? text.slice(0, 12) : text}</code>;
}

function quantity(key: string, value: number): string {
  if (value === 0 && /^(max|concurrency)$/.test(key)) return 'no limit';
  if (key.endsWith('expiresMs')) return dateTime(value);
  if (key.endsWith('Ms')) return duration(value);
  if (key.endsWith('MiB')) return memory(value);
  if (key.endsWith('Pct')) return `${value} %`;
  if (key.endsWith('cpuMillis')) return `${value / 1_000} CPU`;
  if (key.endsWith('Bytes') || key === 'maxBody')
    return value < MIB ? `${count(value)} bytes` : memory(value / MIB);
  return `${value}`;
}
