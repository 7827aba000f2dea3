/** `baton describe` shows the details of one object; for a function also the reasons for its scale. */
import type {
  ApiClient,
  Event,
  FunctionMessage,
  RequestTimes,
  Revision,
  Run,
  Sandbox,
  ScaleReport,
  TriggerState,
} from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import { yamlText } from '../../terminal/output.ts';
import { amount, counted, millis } from '../../terminal/quantities.ts';
import { storedSettingWarnings } from '../../../api/resources/documents/spec-warnings.ts';
import { printable } from '../../terminal/terminal.ts';
import { backlogText } from '../../summary/backlog.ts';
import { functionSummary } from '../../summary/function.ts';
import type { Recent } from '../../../api/client/health.ts';
import type { Layout } from '../../summary/layout.ts';
import {
  dataPlaneSummary,
  replicaSummary,
  runSummary,
  sandboxSummary,
  workerSummary,
} from '../../summary/objects.ts';
import { functionRow, only, type FunctionRow, type Kind } from './kinds.ts';
import { showRoutes } from './routes.ts';

const DESCRIBED_EVENTS = 10;

export async function describe(context: Context, client: ApiClient, kind: Kind, name: string): Promise<void> {
  const show = (fields: object, { events }: Recent, summary: (layout: Layout) => string): void => {
    const whole = { ...fields, events: events.map(shownEvent) };
    context.summary(whole, () => yamlText(whole), summary);
  };
  const one = <Row extends { readonly id: string }>(rows: readonly Row[]): Row =>
    only(rows, name, kind)[0] as Row;
  switch (kind) {
    case 'functions':
      return describeFunction(context, client, name);
    case 'routes':
      return showRoutes(context, client, name);
    case 'workers': {
      const row = one((await client.call('listWorkers', {})).rows);
      const sandboxes = await sandboxesOf(client, 'worker', name);
      const runs = sandboxes.map((sandbox) => shownSandbox(sandbox, 'function'));
      const recent = await recentEvents(client, '', name);
      return show({ ...row, runs }, recent, (layout) => workerSummary(layout, row, sandboxes, recent));
    }
    case 'sandboxes': {
      const row = one((await client.call('listSandboxes', {})).rows);
      const recent = await recentEvents(client, row.function, name);
      return show(row, recent, (layout) => sandboxSummary(layout, row, recent));
    }
    case 'runs': {
      const row = one((await client.call('listRuns', { function: '' })).rows);
      const recent = await recentEvents(client, row.function, name);
      return show(row, recent, (layout) => runSummary(layout, row, recent));
    }
    case 'data-planes': {
      const row = one((await client.call('listDataPlanes', {})).rows);
      const recent = await recentEvents(client, '', name);
      return show(row, recent, (layout) => dataPlaneSummary(layout, row, recent));
    }
    case 'replicas': {
      const row = one((await client.call('getStatus', {})).replicas);
      const recent = await recentEvents(client, '', name);
      return show(row, recent, (layout) => replicaSummary(layout, row, recent));
    }
    default:
      return kind satisfies never;
  }
}

async function describeFunction(context: Context, client: ApiClient, name: string): Promise<void> {
  const request = { name: functionName(name) };
  // The list of sandboxes comes first, because a new leader sends it only once its workers have reported.
  const sandboxes = await sandboxesOf(client, 'function', name);
  const message = await client.call('getFunction', request);
  const { scale, times, calls } = message;
  const fn = functionRow(message);
  const runs = await openRuns(client, message, sandboxes);
  const recent = await recentEvents(client, name);
  const others = {
    ...(message.triggers.length > 0 && { triggers: message.triggers.map(shownTrigger) }),
    ...(runs.length > 0 && { runs }),
    revisions: message.revisions.map(shownRevision),
    sandboxes: sandboxes.map((sandbox) => shownSandbox(sandbox, 'worker')),
    events: recent.events.map(shownEvent),
  };
  context.summary(
    { ...fn, scale, times, calls, ...others },
    () =>
      yamlText({
        ...fn,
        scale: scaleText(fn, scale),
        times: timesText(times),
        calls: calls && backlogText(calls),
        ...others,
      }),
    (layout) => functionSummary(layout, message, sandboxes, runs, recent),
  );
  for (const warning of storedSettingWarnings(message.spec))
    context.progress(`warning: ${printable(warning)}`);
}

async function sandboxesOf(
  client: ApiClient,
  key: 'function' | 'worker',
  name: string,
): Promise<readonly Sandbox[]> {
  const { rows } = await client.call('listSandboxes', {});
  return rows.filter((row) => row[key] === name);
}

/** A release command whose worker is lost has no sandbox. */
async function openRuns(
  client: ApiClient,
  { name, spec }: FunctionMessage,
  sandboxes: readonly Sandbox[],
): Promise<readonly Run[]> {
  if (spec?.release === undefined && sandboxes.every(({ process }) => process === undefined)) return [];
  const { rows } = await client.call('listRuns', { function: name });
  return rows.filter(({ state }) => state !== 'ended');
}

/** The latest events about a function or another subject. */
async function recentEvents(client: ApiClient, name: string, subject?: string): Promise<Recent> {
  const { rows } = await client.call('listEvents', {
    after: 0,
    afterTerm: 0,
    kinds: [],
    function: name,
    limit: subject === undefined ? DESCRIBED_EVENTS : undefined,
  });
  const events = rows.filter((event) => subject === undefined || event.subject === subject);
  return { events: events.slice(-DESCRIBED_EVENTS), nowMs: Date.now() };
}

function shownSandbox(sandbox: Sandbox, other: 'function' | 'worker'): object {
  const { id, state, generation, revision, pid, process } = sandbox;
  return { id, [other]: sandbox[other], process, state, generation, revision, pid };
}

function shownRevision({ createdMs, _unknownFields: _newer, ...revision }: Revision): object {
  return { ...revision, created: createdMs === 0 ? undefined : new Date(createdMs).toISOString() };
}

function shownTrigger({ trigger, next, problem, lastCall }: TriggerState): object {
  return { trigger, next, problem, lastCall };
}

function shownEvent({ wallMs, kind: event, subject, message }: Event): object {
  return { time: new Date(wallMs).toISOString(), event, subject, message };
}

const RULES: Readonly<Record<string, string>> = {
  idle: 'no requests',
  stable: 'the average over the stable window',
  panic: 'the panic window, whose load far exceeds the current capacity',
};

/** The rule that decided, the load, the limits, what delays the decision, and the last change. */
function scaleText(fn: FunctionRow, scale: ScaleReport | undefined): Record<string, unknown> {
  const { ready, starting, desired } = fn;
  const is = `${ready} ready and ${starting} starting of ${desired} wanted`;
  if (scale?.decision === undefined)
    return { is, 'decided by': 'nothing: idle since this leader was elected' };
  const { decision, beginsWith, waitingFor, change, sandboxMib } = scale;
  const { rule, wanted, bound, stableLoad, panicLoad, target } = decision;
  const stable = `average concurrency ${amount(stableLoad)} over ${duration(decision.stableWindowMs)}`;
  const panic = `${amount(panicLoad)} in the panic window`;
  return {
    is,
    'decided by': `${RULES[rule] ?? rule}, ${duration(decision.msAgo)} ago`,
    load: `${stable}, ${panic}; target ${amount(target)} per sandbox: ${counted(wanted, 'sandbox', 'sandboxes')}`,
    ...(decision.panicLeftMs === undefined ? {} : { panic: `another ${duration(decision.panicLeftMs)}` }),
    ...(bound === undefined ? {} : { 'held by': bound.text }),
    ...(sandboxMib === undefined ? {} : { 'sandbox size': `${sandboxMib} MiB` }),
    ...(beginsWith === 0 ? {} : { 'begins with': beginsWith }),
    ...(waitingFor.length === 0 ? {} : { 'waiting for': waitingFor }),
    ...(change === undefined
      ? {}
      : { 'last change': `${change.from} → ${change.to}, ${duration(change.msAgo)} ago: ${change.why}` }),
  };
}

/** Where the time of requests went. */
function timesText(times: RequestTimes | undefined): Record<string, unknown> | undefined {
  if (times === undefined) return undefined;
  const { warm, cold, lastColdStart: last } = times;
  const percentiles = ({ p50Ms, p99Ms, requests }: NonNullable<typeof warm>): string =>
    `p50 ${millis(p50Ms)}, p99 ${millis(p99Ms)}, of ${requests}`;
  const stages = Object.entries(last?.stagesMs ?? {}).map(([stage, ms]) => [stage, millis(ms)]);
  return {
    ...(warm === undefined ? {} : { 'warm requests': percentiles(warm) }),
    ...(cold === undefined ? {} : { 'cold starts': percentiles(cold) }),
    ...(last === undefined
      ? {}
      : {
          'last cold start': `${millis(last.totalMs)}, ${duration(last.msAgo)} ago`,
          'its stages': Object.fromEntries(stages),
        }),
  };
}

function duration(ms: number): string {
  return ms < 1_000 ? `${Math.round(ms)} ms` : `${Math.round(ms / 1_000)} s`;
}
