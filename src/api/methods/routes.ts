/**
 * The record (see call.ts) of the API call that lists host routes, the host names and paths that lead to
 * functions. No call sets them: a deployment does, with the key `routes`.
 */
import { patternOf, splitRoute, type HostRoute } from '../../core/model/functions/host-route.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import { urlOfRoute } from '../resources/views/https-views.ts';
import { pageOf } from '../resources/pages.ts';
import type { Call } from './call.ts';

/**
 * An upper bound for the size of a row without the route's text, which it has twice: as `route` and in `url`.
 */
const ROW_BYTES = 100;

export const listRoutes: Call<'listRoutes'> = {
  role: 'view',
  paged: ['rows'],
  http: [{ route: 'GET /v1/routes', summary: 'Lists the routes of all functions' }],
  async handle(request, { backend, by }) {
    const state = await backend.read();
    const { only } = request;
    const hosts = new Set(only?.hosts);
    // A preview, a temporary copy of a project, asks `only` for the routes of its own functions and of some
    // hosts.
    const isWanted = (name: string, route: HostRoute): boolean =>
      only === undefined || name.endsWith(`--${only.preview}`) || hosts.has(splitRoute(route).host);
    const all = state
      .records()
      .filter(({ name }) => reaches(by, name))
      .flatMap(({ name, settings }) =>
        (settings?.routes ?? [])
          .filter((route) => isWanted(name, route))
          .map((route) => ({ name, route, key: patternOf(route) })),
      )
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    const page = pageOf(
      all,
      request,
      ({ key }) => key,
      ({ key }) => ROW_BYTES + 2 * key.length,
    );
    const dataPlanes = backend.leading().dataPlanes();
    const rows = page.rows.map(({ name, route, key }) => ({
      route: key,
      function: name,
      stripPrefix: splitRoute(route).stripPrefix,
      async: splitRoute(route).isAsync,
      url: urlOfRoute(route, state.tables.https, dataPlanes),
    }));
    return { ...page, rows };
  },
};
