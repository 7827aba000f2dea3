/** The ports of a worker's host that its jails may reach as localhost:PORT. */

export type HostPorts = { readonly only: readonly number[] } | { readonly except: readonly number[] };

export const NO_HOST_PORTS: HostPorts = { only: [] };
const ALL_EXCEPT = 'all except ';

export function opensPort(ports: HostPorts, port: number): boolean {
  return 'only' in ports ? ports.only.includes(port) : !ports.except.includes(port);
}

export function opensAnyPort(ports: HostPorts): boolean {
  return !('only' in ports) || ports.only.length > 0;
}

/** The form in a worker's report: `none`, `5432, 6379`, `all` or `all except 4222, 7100`. */
export function hostPortsText(ports: HostPorts): string {
  if ('only' in ports) return ports.only.join(', ') || 'none';
  return ports.except.length === 0 ? 'all' : `${ALL_EXCEPT}${ports.except.join(', ')}`;
}

/** The inverse of {@link hostPortsText}. An empty text opens nothing. */
export function hostPortsFrom(text: string): HostPorts {
  const listed = text.match(/\d+/g)?.map(Number) ?? [];
  return text.startsWith('all') ? { except: listed } : { only: listed };
}

/** The fix for a port that a worker's list lacks. */
export function howToOpen(port: number, listed: readonly number[]): string {
  const flag = `--host-ports ${[...listed, port].join(',')}`;
  return `add it to hostPorts in the worker’s configuration (local cluster: baton up --detach ${flag})`;
}

/** A port of this host, at all its addresses or at one. */
export interface PublicPort {
  readonly address?: string;
  readonly port: number;
}
