/**
 * Tests whether a host leads to this cluster, as an authority would: it resolves the name and requests a
 * challenge.
 */
import { randomBytes } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { get } from 'node:http';
import { isIP } from 'node:net';
import type { CheckResult } from '../../core/https/checks.ts';
import { CHALLENGE_PATH } from '../../core/model/cluster/https.ts';
import { joinHostPort } from '../../lib/host-port.ts';
import type { CheckOptions } from '../../ports/acme.ts';

const TIMEOUT_MS = 3_000;
const HTTP_PORT = 80;
const MAX_ADDRESSES = 8;
const MAX_BODY_CHARS = 256;
const NO_RECORD: ReadonlySet<string> = new Set(['ENOTFOUND', 'ENODATA']);
const SKIP = 'add --skip-check to baton https enable';
/** RFC 1918 and RFC 4193. */
const PRIVATE = /^(?:10\.|172\.(?:1[6-9]|2\d|3[01])\.|192\.168\.|f[cd]\w\w:)/i;
/**
 * The stub of systemd-resolved also answers from /etc/hosts. The file lists the servers behind it
 * (systemd-resolved.service(8)).
 */
const RESOLVED = { stub: '127.0.0.53', file: '/run/systemd/resolve/resolv.conf' } as const;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? 'unknown error';

/** It does not read /etc/hosts, which often has the server's own name, and which no authority sees. */
async function resolverFor(server: string): Promise<Resolver> {
  const resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  if (server !== '') resolver.setServers([server]);
  else if (resolver.getServers().includes(RESOLVED.stub)) {
    const text = await readFile(RESOLVED.file, 'utf8').catch(() => '');
    const servers = text.match(/(?<=^nameserver )[\da-f.:]+$/gm);
    if (servers !== null) resolver.setServers(servers);
  }
  return resolver;
}

/** @throws if the name server fails */
async function addressesOf(host: string, server: string): Promise<string[]> {
  const resolver = await resolverFor(server);
  const results = await Promise.allSettled([resolver.resolve4(host), resolver.resolve6(host)]);
  const addresses = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const failed = results.find((one) => one.status === 'rejected' && !NO_RECORD.has(codeOf(one.reason)));
  if (addresses.length === 0 && failed?.status === 'rejected') throw failed.reason;
  return [...new Set(addresses)].sort().slice(0, MAX_ADDRESSES);
}

interface Probe {
  readonly kind: 'here' | 'elsewhere' | 'silent';
  readonly text: string;
  /** To HTTPS, as by a proxy or a CDN. Authorities follow it. */
  readonly isRedirect?: boolean;
}

function probe(host: string, address: string, { thumbprint, listeners }: CheckOptions): Promise<Probe> {
  const token = randomBytes(16).toString('base64url');
  // The data planes of a local cluster have other ports.
  const port = listeners.find((one) => one.host === address)?.port ?? HTTP_PORT;
  const place = joinHostPort(address, port);
  const options = { host: address, port, path: CHALLENGE_PATH + token, headers: { host }, agent: false };
  return new Promise((resolve) => {
    const request = get({ ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }, (response) => {
      let body = '';
      response.setEncoding('latin1').on('data', (text: string) => {
        body += text;
        if (body.length > MAX_BODY_CHARS) response.destroy();
      });
      response.on('error', () => undefined);
      response.on('close', () => {
        const isHere = body.trim() === `${token}.${thumbprint}`;
        const text = `${place}, which is not this cluster (it responds with ${response.statusCode})`;
        const isRedirect = response.headers.location?.startsWith('https://') === true;
        resolve({ kind: isHere ? 'here' : 'elsewhere', text, isRedirect });
      });
    });
    request.on('error', (error) => {
      const cause = codeOf(error) === 'ABORT_ERR' ? 'timeout' : codeOf(error);
      resolve({ kind: 'silent', text: `${place}, which does not respond (${cause})` });
    });
  });
}

/** A container's name, such as `dp1` or `data-plane-0.data-plane`, is no target for a public record. */
function recordFor(host: string, { listeners }: CheckOptions): string {
  const hosts = [...new Set(listeners.map((one) => one.publicHost ?? one.host))].filter(
    (one) => one !== host,
  );
  const addresses = hosts.filter((one) => isIP(one) !== 0).slice(0, 3);
  const name = hosts.find((one) => /\.[a-z]+$/.test(one));
  const records = addresses.map((one) => `${host} ${isIP(one) === 4 ? 'A' : 'AAAA'} ${one}`).join(', ');
  if (records !== '')
    return addresses.some((one) => PRIVATE.test(one))
      ? `${records} (for a public authority, use the public address instead)`
      : records;
  return name === undefined ? `${host} A <the public address of the data planes>` : `${host} CNAME ${name}`;
}

export async function checkHost(host: string, options: CheckOptions): Promise<CheckResult> {
  if (options.listeners.length === 0)
    return {
      problem: 'no data plane listens on port 80; set public: true in their configuration, or free the port',
    };
  const record = `the DNS record ${recordFor(host, options)}`;
  let addresses: string[];
  try {
    addresses = await addressesOf(host, options.resolver);
  } catch (error) {
    return {
      problem: `${host} cannot be resolved (${codeOf(error)}); check its name servers, and create ${record}`,
    };
  }
  if (addresses.length === 0) return { problem: `${host} has no address; create ${record}` };
  const probes = await Promise.all(addresses.map((address) => probe(host, address, options)));
  // The authority may pick any address. One that is down must not stop renewals, but another server would
  // fail the validation.
  const wrong = probes.find(({ kind }) => kind === 'elsewhere');
  const proxied = wrong?.isRedirect === true ? `. If that is a proxy in front of the cluster, ${SKIP}` : '';
  if (wrong !== undefined)
    return { problem: `${host} leads to ${wrong.text}; replace that by ${record}${proxied}` };
  const silent = probes.find(({ kind }) => kind === 'silent');
  if (silent === undefined) return { problem: '' };
  if (probes.some(({ kind }) => kind === 'here'))
    return {
      problem: '',
      warning: `${host} also leads to ${silent.text}; start that host, or remove its DNS record`,
    };
  return {
    problem: `${host} leads to ${silent.text}; open that port, or create ${record}. If only the replicas cannot reach it, ${SKIP}`,
  };
}
