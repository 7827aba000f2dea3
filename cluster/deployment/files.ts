/**
 * The files that a deployment's processes read, secrets included: one nats.conf per server, one configuration per process.
 *
 *   DF1  every secret is generated once and written only to the files of processes that need it;
 *   DF2  every server, member or host that a file names belongs to the same site.
 */
import { randomBytes } from 'node:crypto';
import { stringify } from 'yaml';
import { BatonError } from '../../src/lib/errors.ts';
import { joinHostPort } from '../../src/lib/host-port.ts';
import { filesIn, type TlsFiles } from '../../src/tls/files.ts';
import { renderNatsConf, type NatsUser } from '../nats/render.ts';
import {
  controlPlaneFile,
  dataPlaneFile,
  rotated,
  workerFile,
  type BusUser,
  type ProcessSite,
  type Tokens,
} from './process-files.ts';
import { PORTS, TLS_DIR, type Place, type ReplicaPlace, type Site, type Unit } from './site.ts';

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

export function siteFiles(site: Site, secret: () => string = randomSecret): SiteFiles {
  const maker = new Maker(site, secret);
  const byId = <P extends Place>(
    places: readonly P[],
    make: (place: P, index: number) => object,
  ): Record<string, string> =>
    Object.fromEntries(places.map((place, i) => [place.id, `${JSON.stringify(make(place, i), null, 2)}\n`]));
  return {
    nats: Object.fromEntries(site.replicas.map(({ nats }) => [nats.id, maker.natsConf(nats.id)])),
    controlPlane: byId(site.replicas, (place) => maker.controlPlane(place)),
    dataPlane: byId(site.dataPlanes, (place, i) => maker.dataPlane(place, i)),
    worker: byId(site.workers, (place, i) => maker.worker(place, i)),
    apiToken: maker.tokens.api,
  };
}

class Maker {
  readonly tokens: Tokens;
  readonly #site: Site;
  readonly #passwords = new Map<string, string>();
  readonly #system: string;
  readonly #route: string;
  readonly #everywhere: string;

  constructor(site: Site, secret: () => string) {
    this.#site = site;
    this.#everywhere = site.workers.some(({ host }) => host.includes(':')) ? '::' : '0.0.0.0';
    this.tokens = { api: secret(), replica: secret(), worker: secret(), dataPlane: secret() };
    this.#system = secret();
    this.#route = secret();
    for (const [role, places] of this.#roles())
      for (const { id } of places) this.#passwords.set(`${role}-${id}`, secret());
  }

  #roles(): readonly (readonly [string, readonly Place[]])[] {
    const { replicas, dataPlanes, workers } = this.#site;
    return [
      ['replica', replicas],
      ['data-plane', dataPlanes],
      ['worker', workers],
    ];
  }

  #tls(unit: Unit): TlsFiles | undefined {
    return this.#site.certificates.length === 0 ? undefined : filesIn(`${TLS_DIR}/${unit}`);
  }

  #password(user: string): string {
    const password = this.#passwords.get(user);
    if (password === undefined) throw new BatonError('internal', `no password for ${user}`);
    return password;
  }

  #users(role: string, places: readonly Place[]): NatsUser[] {
    return places.map(({ id }) => ({ id, password: this.#password(`${role}-${id}`) }));
  }

  natsConf(id: string): string {
    const { cluster, replicas, dataPlanes, workers } = this.#site;
    return renderNatsConf({
      cluster,
      serverName: id,
      storeDir: this.#site.stateDir('nats'),
      tls: this.#tls('nats'),
      listen: joinHostPort(this.#everywhere, PORTS.nats),
      systemPassword: this.#system,
      routes: {
        listen: joinHostPort(this.#everywhere, PORTS.route),
        password: this.#route,
        others: replicas.flatMap(({ nats }) =>
          nats.id === id ? [] : [joinHostPort(nats.host, PORTS.route)],
        ),
      },
      replicas: this.#users('replica', replicas),
      dataPlanes: this.#users('data-plane', dataPlanes),
      workers: this.#users('worker', workers),
    });
  }

  /** The nearest server first; the others in an order that spreads processes without a server on their host. */
  #bus(user: string, index: number, near?: string): BusUser {
    const hosts = rotated(this.#site.replicas, index).map(({ nats }) => nats.host);
    if (near !== undefined) hosts[0] = near;
    return { hosts, password: this.#password(user) };
  }

  get #processSite(): ProcessSite {
    const tls = (unit: Unit): TlsFiles | undefined => this.#tls(unit);
    return { ...this.#site, tls, listenHost: this.#everywhere, tokens: this.tokens };
  }

  controlPlane(place: ReplicaPlace): object {
    const { replicas } = this.#site;
    const bus = this.#bus(`replica-${place.id}`, replicas.indexOf(place), place.nats.near);
    return controlPlaneFile(this.#processSite, place, { ...bus, systemPassword: this.#system }, replicas);
  }

  dataPlane(place: Place, index: number): object {
    return dataPlaneFile(this.#processSite, place, this.#bus(`data-plane-${place.id}`, index));
  }

  worker(place: Place, index: number): object {
    return workerFile(this.#processSite, place, this.#bus(`worker-${place.id}`, index));
  }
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

/** For deploy/kubernetes: one manifest with a Secret per stateful set; pods pick their own file by their name. */
export function kubernetesFiles(files: SiteFiles): Record<string, string> {
  const secret = (name: string, of: Readonly<Record<string, string>>, ending: string): string =>
    secretManifest(
      name,
      'Opaque',
      Object.fromEntries(Object.entries(of).map(([id, text]) => [`${id}${ending}`, text])),
    );
  const secrets = [
    secret('nats', files.nats, '.conf'),
    secret('control-plane', files.controlPlane, '.json'),
    secret('data-plane', files.dataPlane, '.json'),
    secret('worker', files.worker, '.json'),
    secret('api-token', { token: files.apiToken }, ''),
  ];
  return { 'secrets.yaml': secrets.join('---\n'), 'api-token': `${files.apiToken}\n` };
}

export function secretManifest(
  name: string,
  type: string,
  stringData: Readonly<Record<string, string>>,
): string {
  const metadata = { name, namespace: 'baton', labels: { 'app.kubernetes.io/name': 'baton' } };
  return stringify({ apiVersion: 'v1', kind: 'Secret', metadata, type, stringData }, { lineWidth: 0 });
}
