/**
 * Builds the API's messages for functions, as one caller may see them, for the handlers in functions.ts. A
 * token with a prefix sees only the functions whose names begin with it, and a token with the role `view`
 * does not see the values of variables.
 */
import type { DataPlaneRow } from '../../core/leader/types.ts';
import { mainRevision, type FunctionRecord, type FunctionSpec } from '../../core/model/function.ts';
import { hasRole, reaches, type ApiToken } from '../../core/model/cluster/token.ts';
import { PROJECT_VARIABLE, projectFactsIn } from '../../lib/formats.ts';
import { Slices } from '../../lib/slices.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { applicationUrls } from '../resources/views/application-urls.ts';
import { allScales, callersOf, functionView, type ScaleOf } from '../resources/views/function-views.ts';
import { bytesOf, isPageFull, wantsPages } from '../resources/pages.ts';
import { withoutLogs } from '../resources/views/runs.ts';
import type { CallContext } from './call.ts';

/**
 * Returns one page of the list of functions. It pauses between slices of rows, so that Raft's messages are
 * still read. Otherwise the leader's lease, the time for which it may act without a new confirmation from a
 * majority, would end.
 */
export async function functionPage(
  request: api.ListFunctionsRequest,
  context: CallContext,
): Promise<api.ListFunctionsReply> {
  const { backend, by, clock } = context;
  const { pageToken = '', brief = false, origin, project } = request;
  const records = (await backend.read())
    .list()
    .filter((record) => record.name > pageToken && reaches(by, record.name) && matches(record, request));
  const leader = backend.leading();
  // A filtered list looks up its revisions one by one, and a full list reads the scales of all at once.
  const scaleOf: ScaleOf = (origin ?? project) === undefined ? allScales(leader) : (id) => leader.scale(id);
  const dataPlanes = leader.dataPlanes();
  const slices = new Slices(clock);
  const rows: api.FunctionMessage[] = [];
  let bytes = 0;
  for (const record of records) {
    const view = viewOf(record, scaleOf, dataPlanes, context);
    const row = { ...(brief ? briefOf(view) : view), processes: withoutLogs(leader.processes(record.name)) };
    if (wantsPages(request)) bytes += bytesOf(api.FunctionMessage, row);
    if (isPageFull(request, rows.length, bytes)) return { rows, nextPageToken: rows.at(-1)?.name };
    rows.push(row);
    if (slices.count()) await slices.pause();
  }
  return { rows };
}

/**
 * Whether a function passes the request's filters: the place from which it was deployed, and the name of its
 * Lambda project.
 */
function matches(record: FunctionRecord, { origin, project }: api.ListFunctionsRequest): boolean {
  const main = mainRevision(record);
  if (origin !== undefined && main.origin !== origin && !main.origin.startsWith(`${origin}/`)) return false;
  if (project === undefined) return true;
  const variable = main.spec.sandbox.env.find(({ name }) => name === PROJECT_VARIABLE);
  return projectFactsIn(variable?.value)?.name === project;
}

function briefOf(view: api.FunctionMessage): api.FunctionMessage {
  return { ...view, spec: view.spec && { ...view.spec, env: {} }, urls: view.urls.slice(0, 1) };
}

/** Returns the data planes that give the function its URLs. A function without a web process has none. */
export function servingPlanes(
  { routing }: FunctionSpec,
  dataPlanes: readonly DataPlaneRow[],
): readonly DataPlaneRow[] {
  return routing.web === false ? [] : dataPlanes;
}

export function viewOf(
  record: FunctionRecord,
  scaleOf: ScaleOf,
  all: readonly DataPlaneRow[],
  { backend, by }: CallContext,
): api.FunctionMessage {
  const { spec } = mainRevision(record);
  const dataPlanes = servingPlanes(spec, all);
  return {
    ...shownTo(by, functionView(record, scaleOf, callersOf(dataPlanes))),
    ...applicationUrls(record, spec.sandbox, backend.https.table(), dataPlanes),
  };
}

/**
 * Hides the values of variables from a `view` token, because they may be passwords. A token that may deploy
 * could read them anyway, and needs them to change one setting.
 */
function shownTo(by: ApiToken, view: api.FunctionMessage): api.FunctionMessage {
  if (hasRole(by, 'deploy') || view.spec === undefined) return view;
  const env = Object.fromEntries(Object.keys(view.spec.env).map((name) => [name, '(hidden)']));
  return { ...view, spec: { ...view.spec, env } };
}
