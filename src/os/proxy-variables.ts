/** Reads `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`. Unlike outbound.ts, this file loads no HTTP client. */
import { BlockList, isIP } from 'node:net';
import { BatonError } from '../lib/errors.ts';

const LOOPBACK = ['127.0.0.0/8', '::1', '0.0.0.0'];

const valueOf = (variable: string): string =>
  process.env[variable.toLowerCase()] || process.env[variable] || '';

/** True also for a name in `NO_PROXY`, to which the agent of outbound.ts still connects directly. */
export function hasProxy(url: URL): boolean {
  return valueOf(url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY') !== '' && !isDirect(url);
}

/** A proxy would connect to its own loopback. undici matches the names in `NO_PROXY`, but no ranges. */
function isDirect({ hostname }: URL): boolean {
  const host = hostname.replaceAll(/[[\]]/g, '');
  const ip = isIP(host);
  if (ip === 0) return /(?:^|\.)localhost\.?$/.test(host);
  const family = ip === 4 ? 'ipv4' : 'ipv6';
  const allBits = ip === 4 ? 32 : 128;
  const exempt = (process.env['no_proxy'] ?? process.env['NO_PROXY'] ?? '').split(/[,\s]/);
  const direct = new BlockList();
  for (const range of [...LOOPBACK, ...exempt]) {
    const [, address = '', bits = allBits] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
    if (isIP(address) === ip && Number(bits) <= allBits) direct.addSubnet(address, Number(bits), family);
  }
  return direct.check(host, family);
}

/** As for curl, a proxy may be written without its scheme. */
export function proxyOf(variable: string): string {
  const value = valueOf(variable);
  const url = value === '' || value.includes('://') ? value : `http://${value}`;
  if (url === '' || (/^(https?|socks5?):/i.test(url) && URL.canParse(url))) return url;
  throw new BatonError('invalid-argument', `${variable}: not the URL of a proxy`, {
    hint: 'write it like http://proxy.example:3128',
  });
}
