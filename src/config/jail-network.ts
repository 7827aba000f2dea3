/** The worker's keys for the network of its jails. */
import { isIPv4 } from 'node:net';
import * as z from 'zod';
import { NO_HOST_PORTS, type HostPorts, type PublicPort } from '../lib/host-ports.ts';
import { limits } from '../lib/limits.ts';
import { isAddressRange } from './address-range.ts';

/** The ports of a cluster on separate hosts or in containers, unless its operator has changed them. */
export const DEFAULT_PORTS = {
  nats: 4222,
  route: 6222,
  grpc: 7100,
  http: 7200,
  caller: 8080,
  peer: 8081,
  entry: 7300,
} as const;

export const portListField: z.ZodType<readonly number[]> = z
  .array(z.int().min(1).max(65_535))
  .max(limits.hostPorts);

const ALL = { except: Object.values(DEFAULT_PORTS) };

const written = z.union([
  z.enum(['none', 'all']).transform((word): HostPorts => (word === 'none' ? NO_HOST_PORTS : ALL)),
  portListField.transform((only): HostPorts => ({ only })),
  z
    .strictObject({ except: portListField, exact: z.boolean().default(false) })
    .transform(({ except, exact }): HostPorts => (exact ? { except } : withoutOwnPorts(ALL, except))),
]);

/** Without the ports that {@link withoutOwnPorts} excludes. */
export const hostPortsField: z.ZodType<HostPorts> = z
  .unknown()
  .refine((value) => written.safeParse(value).success, {
    message: `not a list of up to ${limits.hostPorts} ports`,
    params: { hint: 'write none, [5432, 6379], all, or { except: [22] }' },
  })
  .transform((value) => written.parse(value))
  .prefault('none');

/** A list is taken as it is. @param own the ports of baton that the worker knows */
export function withoutOwnPorts(ports: HostPorts, own: readonly number[]): HostPorts {
  if ('only' in ports) return ports;
  return { except: [...new Set([...ports.except, ...own])].filter(Boolean).toSorted((a, b) => a - b) };
}

export function isIpv4Range(text: string): boolean {
  return isAddressRange(text) && isIPv4(text.split('/', 1)[0] ?? '');
}

export const hostNetworksField: z.ZodType<readonly string[]> = z
  .array(
    z.string().refine(isIpv4Range, {
      message: 'not an IPv4 address or range',
      params: { hint: 'write 172.17.0.2 or 172.17.0.0/16' },
    }),
  )
  .max(limits.hostNetworks);

function publicPortOf(written: unknown): PublicPort | undefined {
  const text = typeof written === 'number' || typeof written === 'string' ? String(written) : '';
  const [, address, digits] = /^(?:([\d.]+):)?(\d{1,5})$/.exec(text) ?? [];
  const port = Number(digits);
  if (!(port >= 1 && port <= 65_535)) return undefined;
  if (address === undefined) return { port };
  return isIPv4(address) ? { address, port } : undefined;
}

export const publicPortsField: z.ZodType<readonly PublicPort[]> = z
  .array(
    z.unknown().refine((written) => publicPortOf(written) !== undefined, {
      message: 'not a port',
      params: { hint: 'write 443, or 192.0.2.1:443 for one IPv4 address' },
    }),
  )
  .max(limits.hostPorts)
  .transform((list) => list.flatMap((written) => publicPortOf(written) ?? []))
  .prefault([]);

export function isSandboxNetwork(text: string): boolean {
  const first = Number(text.split('.', 1)[0]);
  return (
    isIpv4Range(text) &&
    text.endsWith('.0.0/16') &&
    first > 0 &&
    first < 224 &&
    !/^(?:127|169\.254)\./.test(text)
  );
}

export const SANDBOX_NETWORK_HINT = 'write an unused range such as 10.198.0.0/16';

export const sandboxNetworkField: z.ZodType<string> = z.string().refine(isSandboxNetwork, {
  message: 'not a /16 of IPv4 unicast addresses',
  params: { hint: SANDBOX_NETWORK_HINT },
});
