import { expect, it, onTestFinished, vi } from 'vitest';
import type { ApiClient } from '../../../src/api/client/client.ts';
import { startDashboardProxy } from '../../../src/api/dashboard/proxy.ts';
import { http } from '../../e2e/harness.ts';

it.each(['GET /v1/functions', 'POST /v1/functions/shop/rollback', 'POST /v1/functions/shop/invoke'])(
  'the proxy passes on %s only with the secret of its own address',
  async (line) => {
    const [method = '', path = ''] = line.split(' ');
    const call = vi.fn<() => Promise<object>>().mockResolvedValue({});
    const client = { page: call, mutate: call, callOnce: call } as unknown as ApiClient;
    const [proxy, other] = [await startDashboardProxy(client, 0), await startDashboardProxy(client, 0)];
    onTestFinished(proxy.close);
    onTestFinished(other.close);
    const secretOf = (url: string): string => new URL(url).hash.replace('#token=', '');
    const send = async (headers: Record<string, string>): Promise<number> =>
      (await http(`${new URL(proxy.url).origin}${path}`, { method, headers })).status;

    expect(await send({})).toBe(401);
    expect(await send({ authorization: `Bearer ${secretOf(other.url)}` })).toBe(401);
    expect(call).not.toHaveBeenCalled();
    await send({ authorization: `Bearer ${secretOf(proxy.url)}` });
    expect(call).toHaveBeenCalledOnce();
  },
);
