/** `node dist/cluster/deployment/cli.js`: writes the files that deploy/ needs, with fresh secrets and certificates. */
import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { isHost } from '../../src/config/common.ts';
import { ISOLATIONS } from '../../src/config/worker.ts';
import { BatonError, explain } from '../../src/lib/errors.ts';
import { isLabel } from '../../src/lib/ids.ts';
import { addClient, makeCertificates, renewCertificates, type Layout } from './certificates.ts';
import { composeFiles, kubernetesFiles, siteFiles } from './files.ts';
import { hostsFiles, hostsSite } from './hosts.ts';
import { writeKeys } from './keys.ts';
import { composeSite, kubernetesSite, type Site } from './site.ts';

const USAGE = `hosts HOST HOST HOST… [--replicas 3|5]               generate files for hosts (deploy/systemd)
compose|kubernetes [--data-planes N] [--workers N]   generate files for containers
    both: [--out DIR] [--cluster NAME] [--no-tls] [--isolation jail|auto|none]
renew --out DIR                                      renew the certificates with the same CA
client NAME --out DIR                                issue another client certificate for the API
key --out DIR [--new]                                create the key for secrets; --new adds one for a rotation
`;

const FILES = { hosts: hostsFiles, compose: composeFiles, kubernetes: kubernetesFiles } as const;
const MAX_OF_A_KIND = 256;
const LABEL_HINT = 'use 1 to 63 characters from a-z, 0-9 and "-"';
/** They stand beside the hosts' folders. */
const OWN_NAMES: ReadonlySet<string> = new Set(['authority', 'clients', 'keys', 'api-token']);

interface Flags {
  readonly cluster: string;
  readonly replicas?: string;
  readonly 'data-planes'?: string;
  readonly workers?: string;
  readonly 'no-tls': boolean;
}

function wrong(path: string, hint: string): BatonError {
  return new BatonError('invalid-argument', `${path}: invalid value`, { fields: { path }, hint });
}

function count(flag: string, text = '2'): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < 1 || value > MAX_OF_A_KIND)
    throw wrong(flag, `use a number from 1 to ${MAX_OF_A_KIND}`);
  return value;
}

function siteOf(layout: Layout, hosts: readonly string[], flags: Flags): Site {
  const { cluster, replicas = '3' } = flags;
  const tls = !flags['no-tls'];
  if (!isLabel(cluster)) throw wrong('--cluster', LABEL_HINT);
  if (layout !== 'hosts') {
    if (hosts.length > 0) throw wrong('LAYOUT', 'give only one layout');
    if (replicas !== '3') throw wrong('--replicas', `the ${layout} layout always has three replicas`);
    const size = {
      dataPlanes: count('--data-planes', flags['data-planes']),
      workers: count('--workers', flags.workers),
    };
    return (layout === 'compose' ? composeSite : kubernetesSite)(cluster, size, tls);
  }
  for (const flag of ['data-planes', 'workers'] as const)
    if (flags[flag] !== undefined)
      throw wrong(`--${flag}`, 'each host runs one; list more hosts to get more');
  if (replicas !== '3' && replicas !== '5') throw wrong('--replicas', 'use 3 or 5');
  const odd = hosts.find((host) => !isHost(host) || OWN_NAMES.has(host));
  if (odd !== undefined)
    throw wrong('HOST', `use a host name or IP address instead of ${JSON.stringify(odd)}`);
  if (new Set(hosts).size < Math.max(hosts.length, Number(replicas)) || hosts.length > MAX_OF_A_KIND)
    throw wrong('HOST', `give ${replicas} to ${MAX_OF_A_KIND} different hosts`);
  return hostsSite(cluster, hosts, Number(replicas), tls);
}

/** @throws BatonError `already-exists`: fresh secrets would lock a running cluster out of its own bus */
async function writeSite(directory: string, layout: Layout, site: Site): Promise<string[]> {
  if (existsSync(directory)) {
    throw new BatonError('already-exists', `${directory} already exists`, {
      fields: { path: '--out' },
      hint: 'it holds a cluster’s secrets; remove it only when you remove that cluster',
    });
  }
  const texts = { '.gitignore': '*\n', ...FILES[layout](siteFiles(site), site) };
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  try {
    for (const [name, text] of Object.entries(texts)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      // Containers read the files as a user of their own: access is restricted by the folder, not by the files.
      writeFileSync(join(directory, name), text, { mode: layout === 'hosts' ? 0o600 : 0o444 });
    }
    writeKeys(directory, false);
    const { cluster, certificates } = site;
    if (certificates.length > 0) await makeCertificates(directory, cluster, { layout, certificates });
  } catch (error) {
    rmSync(directory, { recursive: true, force: true });
    throw error;
  }
  return readdirSync(directory);
}

/** Writes below `--out`, and lists what it wrote. */
export async function makeFiles(
  argv: readonly string[],
): Promise<{ readonly directory: string; readonly files: string[] }> {
  const { values, positionals } = parseArgs({
    args: [...argv],
    allowPositionals: true,
    options: {
      out: { type: 'string' },
      cluster: { type: 'string', default: `baton-${randomInt(36 ** 5, 36 ** 6).toString(36)}` },
      replicas: { type: 'string' },
      'data-planes': { type: 'string' },
      workers: { type: 'string' },
      isolation: { type: 'string' },
      'no-tls': { type: 'boolean', default: false },
      new: { type: 'boolean', default: false },
    },
  });
  const [kind, ...names] = positionals;
  if (kind === 'hosts' || kind === 'compose' || kind === 'kubernetes') {
    const directory = resolve(values.out ?? join('.baton', kind));
    const site = siteOf(kind, names, values);
    const isolation = ISOLATIONS.find((known) => known === (values.isolation ?? site.isolation));
    if (isolation === undefined) throw wrong('--isolation', 'use jail, auto or none');
    return { directory, files: await writeSite(directory, kind, { ...site, isolation }) };
  }
  const directory = resolve(values.out ?? '.');
  if (kind === 'renew' && names.length === 0) return { directory, files: await renewCertificates(directory) };
  if (kind === 'key' && names.length === 0) return { directory, files: writeKeys(directory, values.new) };
  if (kind !== 'client')
    throw wrong('LAYOUT', 'use hosts, compose or kubernetes; run with --help for details');
  const name = names.join(' ');
  if (!isLabel(name)) throw wrong('NAME', LABEL_HINT);
  return { directory, files: await addClient(directory, name) };
}

async function main(argv: readonly string[]): Promise<void> {
  if (argv.includes('--help')) return void process.stdout.write(USAGE);
  // A stricter mask would keep containers from their files.
  process.umask(0o022);
  try {
    const { directory, files } = await makeFiles(argv);
    process.stdout.write(`${directory}: ${files.join(', ')}\n`);
  } catch (error) {
    const hint = error instanceof BatonError && error.hint !== undefined ? ` — ${error.hint}` : '';
    process.stderr.write(`${explain(error)}${hint}\n`);
    process.exitCode = 1;
  }
}

const script = process.argv[1];
if (script !== undefined && realpathSync(script) === fileURLToPath(import.meta.url))
  await main(process.argv.slice(2));
