/** `host:port`, in which an IPv6 address has brackets. As a host alone it has none. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

export function hostAndPort(address: string): HostPort {
  const colon = address.lastIndexOf(':');
  return { host: withoutBrackets(address.slice(0, colon)), port: Number(address.slice(colon + 1)) };
}

export function joinHostPort(host: string, port: number): string {
  return host.includes(':') ? `[${withoutBrackets(host)}]:${port}` : `${host}:${port}`;
}

/** Hosts under it name functions, unless a data plane has another `domain`. */
export const DEFAULT_DOMAIN = 'baton.localhost';
