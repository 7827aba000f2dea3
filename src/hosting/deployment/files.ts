/**
 * The files that a deployment's processes read, secrets included: one nats.conf per server, one configuration
 * per process.
 *
 *   DF1  every secret is generated once and written only to the files of processes that need it;
 *   DF2  every server, member or host that a file names belongs to the same site.
 */
import { randomBytes } from 'node:crypto';
import { filesIn } from '../../tls/files.ts';
import { TLS_DIR, type Place, type Site, type Unit } from './site.ts';
import { configIn, natsConfIn, type WholeSite } from './whole-site.ts';

export interface SiteFiles {
  /** By NATS server. */
  readonly nats: Readonly<Record<string, string>>;
  /** By process, as JSON. */
  readonly controlPlane: Readonly<Record<string, string>>;
  readonly dataPlane: Readonly<Record<string, string>>;
  readonly worker: Readonly<Record<string, string>>;
  /** The operators' token (BATON_TOKEN). */
  readonly apiToken: string;
}

export const randomSecret = (): string => randomBytes(24).toString('hex');

/** @param known the passwords of NATS users that exist already */
export function siteFiles(
  site: Site,
  secret: () => string = randomSecret,
  known: Readonly<Record<string, string>> = {},
): SiteFiles {
  const tokens = { api: secret(), replica: secret(), worker: secret(), dataPlane: secret() };
  const passwords: Record<string, string> = { ...known };
  const whole: WholeSite = {
    ...site,
    nats: site.replicas.map(({ nats }) => nats),
    listenHost: site.workers.some(({ host }) => host.includes(':')) ? '::' : '0.0.0.0',
    tls: (unit) => (site.certificates.length === 0 ? undefined : filesIn(`${TLS_DIR}/${unit}`)),
    tokens,
    password: (user) => (passwords[user] ??= secret()),
  };
  const byId = (unit: Unit, places: readonly Place[]): Record<string, string> =>
    Object.fromEntries(
      places.map(({ id }) => [
        id,
        unit === 'nats' ? natsConfIn(whole, id) : `${JSON.stringify(configIn(whole, unit, id), null, 2)}\n`,
      ]),
    );
  return {
    nats: byId('nats', whole.nats),
    controlPlane: byId('control-plane', site.replicas),
    dataPlane: byId('data-plane', site.dataPlanes),
    worker: byId('worker', site.workers),
    apiToken: tokens.api,
  };
}

/** For deploy/compose.yaml: a folder of files, by name. */
export function composeFiles(files: SiteFiles): Record<string, string> {
  const named = (of: Readonly<Record<string, string>>, ending: string): [string, string][] =>
    Object.entries(of).map(([id, text]) => [`${id}.${ending}`, text]);
  return Object.fromEntries([
    ...named(files.nats, 'conf'),
    ...[files.controlPlane, files.dataPlane, files.worker].flatMap((of) => named(of, 'json')),
    ['api-token', `${files.apiToken}\n`],
  ]);
}
