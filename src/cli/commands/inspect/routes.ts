/** `baton get routes` and `baton describe route`. */
import type { ApiClient, HostRoute } from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';
import type { Column } from '../../terminal/output.ts';

const columns: readonly Column<HostRoute>[] = [
  { title: 'ROUTE', value: ({ route }) => route },
  { title: 'FUNCTION', value: (row) => row.function },
  { title: 'STRIP PREFIX', value: ({ stripPrefix }) => (stripPrefix ? 'yes' : 'no') },
  { title: 'ASYNC', value: (row) => (row.async ? 'yes' : 'no') },
  { title: 'URL', value: ({ url }) => url || undefined },
];

/** @param name of a function or a host, or a route with the routes below it; undefined: all */
export async function showRoutes(
  context: Context,
  client: ApiClient,
  name: string | undefined,
): Promise<void> {
  const rows = (await client.call('listRoutes', {})).rows.filter(
    (row) => name === undefined || row.function === name || `${row.route}/`.startsWith(`${name}/`),
  );
  if (name !== undefined && rows.length === 0)
    throw new BatonError('not-found', `no route of ${name}`, {
      hint: 'run baton get routes to list the routes',
    });
  context.rows(rows, columns, 'no routes; add one: baton deploy PATH --set routes=shop.example.com');
}
