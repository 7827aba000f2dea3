/** Commands that only read: get, describe, events, audit, requests. */
import type { ApiClient } from '../../../api/client/client.ts';
import type * as api from '../../../api/client/client.ts';
import { functionName } from '../../../lib/ids.ts';
import type { Context } from '../../context.ts';
import type { UserCommand } from '../../user-command.ts';
import { pairsText } from '../functions/answers.ts';
import { addAuditCommand } from './audit.ts';
import { describe } from './describe.ts';
import { addEventsCommand } from './events.ts';
import { functionRow, KIND_WORDS, kindOf, only, type FunctionRow, type Kind } from './kinds.ts';
import { addMetricsCommand } from './metrics.ts';
import { addRequestsCommand } from './requests.ts';
import { showRoutes } from './routes.ts';
import { addTopCommand } from './top.ts';
import { workerState, type Column } from '../../terminal/output.ts';
import { processColumns, roleColumns, RUN_COLUMNS } from '../../summary/processes.ts';

export function addInspectCommands(program: UserCommand): void {
  program
    .command('get')
    .aliases(['list', 'ls'])
    .description('list functions, routes, workers, sandboxes, runs, data-planes or replicas')
    .argument('[kind]', `${KIND_WORDS.join(', ')} (default: functions)`)
    .argument('[name]', 'show only this object')
    .addHelpText(
      'after',
      '\nExamples:\n  baton list\n  baton get sandboxes -o json\n  baton get workers -o wide\n',
    )
    .runs(async (context, text: string | undefined, name: string | undefined) => {
      const kind = kindOf(text ?? 'functions');
      await context.withClient((client) => get(context, client, kind, name));
    });

  program
    .command('describe')
    .description('show the details of a function, worker, sandbox, run, data plane or replica')
    .argument('<kind-or-name>', 'a kind, or the name of a function')
    .argument('[name]', 'name or ID of the object, after a kind')
    .addHelpText(
      'after',
      `
At a terminal the output is a summary, without the values of variables. In a pipe it is YAML with all fields.

A function’s field "times" has the latency of warm requests and of cold starts, for the revision with the most traffic and since the leader \
was elected.

Examples:
  baton describe hello
  baton describe hello -o yaml
  baton describe worker w1
`,
    )
    .runs(async (context, first: string, second: string | undefined) => {
      const kind = second === undefined ? 'functions' : kindOf(first);
      await context.withClient((client) => describe(context, client, kind, second ?? first));
    });

  addTopCommand(program);
  addMetricsCommand(program);
  addEventsCommand(program);
  addAuditCommand(program);
  addRequestsCommand(program);
}

async function get(context: Context, client: ApiClient, kind: Kind, name: string | undefined): Promise<void> {
  switch (kind) {
    case 'functions': {
      const rows =
        name === undefined
          ? (await client.call('listFunctions', { brief: !context.isStructured })).rows
          : [await client.call('getFunction', { name: functionName(name) })];
      return context.rows(
        rows.map(functionRow),
        functionColumns(rows),
        'no functions; deploy one: baton deploy PATH',
      );
    }
    case 'routes':
      return showRoutes(context, client, name);
    case 'workers': {
      const { rows } = await client.call('listWorkers', {});
      return context.rows(only(rows, name, kind), workerColumns, 'no workers');
    }
    case 'sandboxes': {
      const { rows } = await client.call('listSandboxes', {});
      return context.rows(only(rows, name, kind), sandboxColumns(rows), 'no sandboxes');
    }
    case 'runs': {
      const { rows } = await client.call('listRuns', { function: '' });
      return context.rows(only(rows, name, kind), RUN_COLUMNS, 'no runs');
    }
    case 'data-planes': {
      const { rows } = await client.call('listDataPlanes', {});
      return context.rows(only(rows, name, kind), dataPlaneColumns, 'no data planes');
    }
    case 'replicas': {
      const { replicas } = await client.call('getStatus', {});
      return context.rows(only(replicas, name, kind), replicaColumns, 'no replicas');
    }
    default:
      return kind satisfies never;
  }
}

const functionColumns = (rows: readonly api.FunctionMessage[]): readonly Column<FunctionRow>[] => [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'GENERATION', value: ({ generation }) => generation },
  { title: 'REVISION', value: revisionText },
  {
    title: 'READY',
    value: ({ spec, ready, desired, paused }) =>
      spec['web'] === false ? undefined : `${ready}/${desired}${paused ? ` (${paused} paused)` : ''}`,
  },
  ...processColumns(rows),
  { title: 'RUNTIME', value: ({ spec }) => String(spec['runtime']) },
  { title: 'IN FLIGHT', value: ({ concurrency }) => concurrency },
  { title: 'UID', value: ({ uid }) => uid, wide: true },
  { title: 'WHY', value: ({ reason }) => reason, wide: true },
  {
    title: 'URL',
    value: ({ spec, applicationUrl, urls }) =>
      spec['web'] === false ? undefined : (applicationUrl ?? urls[0]),
  },
];

/** The revision, or the shares if several have traffic. */
function revisionText({ revision, traffic }: FunctionRow): string | number | undefined {
  return Object.keys(traffic).length > 1 ? pairsText(traffic) : revision || undefined;
}

const workerColumns: readonly Column<api.Worker>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'STATE', value: workerState },
  { title: 'SANDBOXES', value: ({ sandboxes, maxSandboxes }) => `${sandboxes}/${maxSandboxes}` },
  { title: 'CPU', value: ({ allocatedCpuMillis, cpuMillis }) => `${allocatedCpuMillis}/${cpuMillis}m` },
  { title: 'MEMORY', value: ({ allocatedMemoryMib, memoryMib }) => `${allocatedMemoryMib}/${memoryMib}Mi` },
  { title: 'DRIVER', value: ({ driver }) => driver },
  { title: 'LABELS', value: ({ labels }) => labelText(labels), wide: true },
  { title: 'ARTIFACTS', value: ({ artifacts }) => artifacts, wide: true },
  { title: 'HEARD', value: ({ heardMsAgo }) => `${heardMsAgo} ms ago`, wide: true },
  { title: 'VERSION', value: ({ version }) => version || undefined, wide: true },
  { title: 'ISOLATION', value: ({ isolation }) => isolation },
];

function labelText(labels: Readonly<Record<string, string>>): string {
  const texts = Object.entries(labels).map(([name, value]) => `${name}=${value}`);
  return texts.length === 0 ? '-' : texts.sort().join(',');
}

const sandboxColumns = (rows: readonly api.Sandbox[]): readonly Column<api.Sandbox>[] => [
  { title: 'ID', value: ({ id }) => id },
  { title: 'FUNCTION', value: ({ function: fn }) => fn },
  ...roleColumns(rows),
  { title: 'REVISION', value: ({ revision }) => revision || undefined },
  { title: 'GENERATION', value: ({ generation }) => generation, wide: true },
  { title: 'STATE', value: ({ state }) => state },
  { title: 'WORKER', value: ({ worker }) => worker },
  { title: 'PID', value: ({ pid }) => pid },
  { title: 'ADDRESS', value: ({ address }) => address, wide: true },
];

const dataPlaneColumns: readonly Column<api.DataPlane>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'LIVE', value: ({ live }) => (live ? 'yes' : 'no') },
  { title: 'URL', value: ({ url }) => url },
  { title: 'IN FLIGHT', value: ({ inFlight }) => inFlight },
  { title: 'QUEUED', value: ({ queued }) => queued },
  { title: 'SEQ', value: ({ endpointSeq }) => endpointSeq },
  { title: 'SPEC INDEX', value: ({ specIndex }) => specIndex, wide: true },
  { title: 'PEER', value: ({ peer }) => peer, wide: true },
  { title: 'VERSION', value: ({ version }) => version || undefined, wide: true },
];

const replicaColumns: readonly Column<api.Replica>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'ROLE', value: ({ role, voter }) => (voter ? role : `${role} (no vote)`) },
  { title: 'TERM', value: ({ term }) => term },
  { title: 'APPLIED', value: ({ appliedIndex }) => appliedIndex },
  { title: 'STATE HASH', value: ({ stateHash }) => stateHash.slice(0, 12) },
  { title: 'GRPC', value: ({ grpc }) => grpc },
  { title: 'HTTP', value: ({ http }) => http, wide: true },
  { title: 'HEARS', value: ({ reachable }) => reachable.join(','), wide: true },
];
