/** Requests to a data plane whose function has access settings. */
import type { RoutedFunction } from '../../../src/core/model/function.ts';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { ant, Plane } from '../data-plane/plane-fixture.ts';

export type Ask = (
  target: string,
  method?: string,
  headers?: HeaderList,
  host?: string,
  upgrade?: string,
  remoteAddress?: string,
) => Promise<Record<string, string>>;

/** The function `ant` has these settings. A request that waits for a sandbox has an empty response. */
export async function planeWith(
  settings: FunctionSettings,
  fn: RoutedFunction = ant(7),
  others: readonly RoutedFunction[] = [],
): Promise<Ask> {
  const front = new SimFront();
  const plane = await Plane.open(front);
  plane.change({ ...fn, specIndex: 20, settings });
  for (const [at, other] of others.entries()) plane.change({ ...other, specIndex: 21 + at });
  await plane.quiet();
  return async (target, method = 'GET', headers = [], host = '', upgrade, remoteAddress = 'client') => {
    const response = {};
    const request = { target, method, host, remoteAddress, ...(upgrade && { upgrade }) };
    front.receive({ ...request, headers: [...headers, ['x-call-id', 'c']] }, (status, fields, body) => {
      const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : '';
      Object.assign(
        response,
        { status: `${status}`, body: text },
        Object.fromEntries(new Headers(fields.map((field) => [...field]))),
      );
    });
    await plane.quiet();
    return response;
  };
}
