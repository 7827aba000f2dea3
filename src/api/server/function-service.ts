/** The API methods that read and change functions. They run on the leader. */
import { splitAddress } from '../../core/model/address.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { hasRole, reaches, type ApiToken } from '../../core/model/token.ts';
import type { Digest, FunctionName } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { ControlPlaneBackend, RouteRequest } from './backend.ts';
import { documentFromWire } from '../resources/document.ts';
import {
  changesOf,
  functionView,
  revisionViews,
  scaleReportOf,
  timesOf,
  sumOf,
  tagsOf,
  trafficOf,
  urlsOf,
  type ScaleOf,
} from './function-views.ts';
import { unknownFunction } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { bytesOf, pageOf } from '../resources/pages.ts';
import { parseRequestId } from './request-id.ts';
import { forbidden, reachedName } from './rights.ts';
import { parseFunctionDocument } from '../resources/spec.ts';
import { demandTag } from '../resources/tags.ts';

type Mutation = Pick<api.PutFunctionRequest, 'requestId' | 'ifGeneration'>;

export class FunctionService {
  readonly #backend: ControlPlaneBackend;

  constructor(backend: ControlPlaneBackend) {
    this.#backend = backend;
  }

  async put(request: api.PutFunctionRequest, by: ApiToken): Promise<api.PutFunctionReply> {
    if (request.function === undefined)
      throw invalidField('function', 'missing', 'send a function document (docs/reference/function-keys.md)');
    const { origin = '' } = request;
    if (origin.length > limits.originChars)
      throw invalidField(
        'origin',
        `longer than ${limits.originChars} characters`,
        'shorten it, or leave it out',
      );
    const { name, spec, traffic, tag } = parseFunctionDocument(
      documentFromWire(request.function),
      'function.',
    );
    if (by.prefix !== '') this.#demandOwn(by, name, spec.sandbox.artifact);
    const { record, revision, isUnchanged, laggards, trialSkipped } = await this.#backend.put(
      {
        ...mutationOf(request, by),
        name,
        spec,
        origin,
        percent: traffic,
        tag,
        trial: request.trial,
      },
      by,
    );
    return {
      name,
      uid: record.uid,
      generation: record.generation,
      specIndex: record.specIndex,
      urls: urlsOf(name, this.callers()),
      laggards,
      trialSkipped,
      revision: revision.number,
      unchanged: isUnchanged,
      changes: changesOf(record, revision),
      traffic: trafficOf(record),
    };
  }

  #demandOwn(by: ApiToken, name: FunctionName, artifact: Digest): void {
    reachedName(by, name);
    // A function shop--next would get the requests for the tag next of shop.
    reachedName(by, splitAddress(name)?.name ?? name);
    if (this.#backend.tokens.isOthersArtifact(by.prefix, artifact))
      throw forbidden(
        by,
        `deploy an artifact of functions outside its prefix ${by.prefix}`,
        'upload it first',
      );
  }

  async route(request: api.RouteFunctionRequest, by: ApiToken): Promise<api.RouteFunctionReply> {
    const name = reachedName(by, request.name);
    for (const key of ['traffic', 'tags'] as const) demandFew(key, Object.keys(request[key]).length);
    const tags = Object.entries(request.tags).map(([tag, number]) => ({ name: tag, number }));
    // A tag to remove is not validated: an existing tag can be removed whatever its name is.
    for (const tag of tags) if (tag.number !== 0) demandTag(name, tag.name, 'tags');
    return this.#route({ ...mutationOf(request, by), name, routes: routesOf(request.traffic), tags }, by);
  }

  async rollback(request: api.RollbackFunctionRequest, by: ApiToken): Promise<api.RouteFunctionReply> {
    const { to } = request;
    if (to === 0)
      throw invalidField('to', 'revisions begin at 1', 'omit it for the revision that served before');
    const routes = to === undefined ? 'back' : [{ number: to, percent: 100 }];
    return this.#route(
      { ...mutationOf(request, by), name: reachedName(by, request.name), routes, tags: [] },
      by,
    );
  }

  async #route(request: RouteRequest, by: ApiToken): Promise<api.RouteFunctionReply> {
    const { record, isUnchanged, laggards } = await this.#backend.route(request, by);
    const { name, uid, generation, specIndex } = record;
    const traffic = trafficOf(record);
    return {
      name,
      uid,
      generation,
      specIndex,
      laggards,
      unchanged: isUnchanged,
      traffic,
      tags: tagsOf(record),
    };
  }

  async delete(request: api.DeleteFunctionRequest, by: ApiToken): Promise<api.DeleteFunctionReply> {
    const name = reachedName(by, request.name);
    const { requestId, ifGeneration } = mutationOf(request, by);
    const { uid, laggards } = await this.#backend.delete(name, requestId, ifGeneration, by);
    return { name, uid, laggards };
  }

  async list(request: api.ListFunctionsRequest, by: ApiToken): Promise<api.ListFunctionsReply> {
    const records = await this.#reached(by);
    const scaleOf = this.#scales();
    const callers = this.callers();
    const rowOf = (record: FunctionRecord): api.FunctionMessage =>
      shownTo(by, functionView(record, scaleOf, callers));
    const page = pageOf(
      records,
      request,
      ({ name }) => name,
      (record) => bytesOf(api.FunctionMessage, rowOf(record)),
    );
    return { ...page, rows: page.rows.map(rowOf) };
  }

  async #reached(by: ApiToken): Promise<readonly FunctionRecord[]> {
    return (await this.#backend.functions()).filter(({ name }) => reaches(by, name));
  }

  async get(request: api.GetFunctionRequest, by: ApiToken): Promise<api.FunctionMessage> {
    const name = reachedName(by, request.name);
    const record = await this.#backend.function(name);
    if (record === undefined) throw unknownFunction(name);
    const scaleOf: ScaleOf = (revision) => this.#backend.scale(revision);
    const view = functionView(record, scaleOf, this.callers());
    const main = record.routes[0] && this.#backend.scale(record.routes[0].revision);
    return {
      ...shownTo(by, view),
      scale: main && scaleReportOf(main),
      revisions: revisionViews(record, scaleOf),
      times: main?.times && timesOf(main.times),
    };
  }

  /** For the cluster status. */
  async scales(by: ApiToken): Promise<api.FunctionScale[]> {
    const records = await this.#reached(by);
    const scaleOf = this.#scales();
    return records.map((record) => {
      const { ready, desired, starting } = sumOf(record, scaleOf);
      return { name: record.name, ready, desired, starting, generation: record.generation };
    });
  }

  /** The scales of all revisions. */
  #scales(): ScaleOf {
    const rows = new Map(this.#backend.scales().map((row) => [row.revision, row]));
    return (revision) => rows.get(revision);
  }

  /** Base URLs of the live data planes. */
  callers(): string[] {
    return this.#backend
      .dataPlanes()
      .filter((dataPlane) => dataPlane.live && dataPlane.caller !== '')
      .map(({ caller }) => caller);
  }
}

/** Variables hold passwords. Who may deploy could read them anyway, and needs them to change one setting. */
function shownTo(by: ApiToken, view: api.FunctionMessage): api.FunctionMessage {
  if (hasRole(by, 'deploy') || view.spec === undefined) return view;
  const env = Object.fromEntries(Object.keys(view.spec.env).map((name) => [name, '(hidden)']));
  return { ...view, spec: { ...view.spec, env } };
}

function mutationOf(
  { requestId, ifGeneration }: Mutation,
  by: ApiToken,
): Pick<RouteRequest, 'requestId' | 'ifGeneration'> {
  return { requestId: parseRequestId(requestId, by), ifGeneration };
}

function demandFew(key: string, entries: number): void {
  if (entries > limits.routeChanges)
    throw invalidField(key, `${entries} entries`, `send at most ${limits.routeChanges} at a time`);
}

function routesOf(traffic: Readonly<Record<number, number>>): RouteRequest['routes'] {
  const routes = Object.entries(traffic).map(([number, percent]) => ({ number: Number(number), percent }));
  if (routes.length === 0) return 'keep';
  const total = routes.reduce((sum, { percent }) => sum + percent, 0);
  if (total === 100) return routes;
  throw invalidField('traffic', `${total}% in total`, 'give percentages that add up to 100');
}
