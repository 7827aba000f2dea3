/**
 * The listeners for browsers, usually on ports 443 and 80, which listeners.ts opens and closes. They respond
 * to ACME challenges, by which a certificate authority checks control of a domain. They redirect plain HTTP
 * to HTTPS, unless its route allows plain HTTP or a trusted proxy has received it over HTTPS. They pass all
 * other requests on to be served like any caller's. A port that is taken does not stop the data plane: it is
 * reported as a fault, and tried again.
 */
import type { Fault } from '../../core/model/messages/condition.ts';
import type { PublicPorts } from '../../core/model/cluster/https.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import type { PublicFront } from '../../ports/public-front.ts';
import type { Clock, Logger, Timer } from '../../ports/system.ts';
import type { DataPlaneConfig, DataPlanePorts, PublicConfig } from '../config.ts';
import type { LeaderLink } from '../leader/leader-link.ts';
import type { Tables } from '../tables/tables.ts';
import { CertificateCopy } from './certificate-copy.ts';
import { answersChallenge, isSecure, redirectToHttps } from './plain-http.ts';

const RETRY_MS = 2_000;
/**
 * The cause of a failure is looked up again only after this time, because finding the owner of a port reads
 * all of /proc.
 */
const EXPLAIN_MS = 60_000;

type Scheme = keyof PublicPorts;

export interface PublicOptions {
  readonly config: PublicConfig;
  readonly front: PublicFront;
  readonly link: LeaderLink;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isTrustedProxy: (address: string) => boolean;
  readonly tables: Pick<Tables, 'specs'>;
  /** Serves a request like one to the listener for callers. */
  readonly serve: (request: InboundRequest) => void;
  /** Is called when a listener has opened. */
  readonly onChange: () => void;
}

export class PublicListeners {
  readonly certificates: CertificateCopy;
  readonly #options: PublicOptions;
  readonly #open = { https: 0, http: 0 };
  readonly #failed = new Map<Scheme, { readonly detail: string; readonly sinceMs: number }>();
  readonly #retries = new Map<Scheme, Timer>();
  #isClosed = false;

  constructor(options: PublicOptions) {
    this.#options = options;
    this.certificates = new CertificateCopy(options.front, options.link, options.clock, options.logger);
  }

  /** Creates the listeners, or returns undefined if the data plane is configured without them. */
  static of(
    { public: config, isTrustedProxy }: DataPlaneConfig,
    { publicFront: front, clock, logger }: DataPlanePorts,
    parts: Pick<PublicOptions, 'link' | 'tables' | 'serve' | 'onChange'>,
  ): PublicListeners | undefined {
    return config && front && new PublicListeners({ config, front, clock, logger, isTrustedProxy, ...parts });
  }

  async listen(): Promise<void> {
    await Promise.all([this.#listen('https'), this.#listen('http')]);
  }

  /** Returns the ports as callers reach them. A port that is not open is 0. */
  ports(): PublicPorts {
    const { https, http } = this.#open;
    return {
      https: https && this.#httpsPort,
      http: http && (this.#options.config.advertiseHttpPort ?? http),
    };
  }

  get #httpsPort(): number {
    const { advertiseHttpsPort, httpsPort } = this.#options.config;
    return advertiseHttpsPort ?? (this.#open.https || httpsPort);
  }

  faults(): Fault[] {
    const { config } = this.#options;
    return [...this.#failed].map(([scheme, { detail }]) => ({
      kind: 'port',
      subject: '',
      place: `${config[`${scheme}Port`]}`,
      detail,
    }));
  }

  async close(graceMs: number): Promise<void> {
    const { https, http } = this.#options.front;
    this.#isClosed = true;
    for (const timer of this.#retries.values()) timer.cancel();
    await Promise.all([https.close(graceMs), http.close(graceMs), this.certificates.stop()]);
  }

  async #listen(scheme: Scheme): Promise<void> {
    const { config, front, clock, logger, onChange } = this.#options;
    const address = { host: config.host, port: config[`${scheme}Port`] };
    try {
      this.#open[scheme] = (await front[scheme].listen(address, (request) => this.#receive(request))).port;
      if (this.#failed.delete(scheme)) logger.info({ port: address.port }, 'the public port is open now');
      onChange();
    } catch (error) {
      const before = this.#failed.get(scheme);
      if (before === undefined || clock.now() - before.sinceMs > EXPLAIN_MS) {
        const detail = front.explain(address.port, error);
        if (detail !== before?.detail) logger.warn({}, `port ${address.port} ${detail}; retrying`);
        this.#failed.set(scheme, { detail, sinceMs: clock.now() });
      }
      if (!this.#isClosed)
        this.#retries.set(
          scheme,
          clock.after(RETRY_MS, () => void this.#listen(scheme)),
        );
    }
  }

  /**
   * Handles a request to either port. Challenges are served over HTTPS too, because a proxy in front may
   * redirect them there, and certificate authorities follow that redirect.
   */
  #receive(request: InboundRequest): void {
    const { serve, isTrustedProxy } = this.#options;
    if (answersChallenge(request, this.certificates.thumbprint)) return;
    if (request.isEncrypted || this.#staysPlain(request) || isSecure(request, isTrustedProxy))
      return serve(request);
    redirectToHttps(request, this.#httpsPort);
  }

  /** Whether the request's route is served over plain HTTP, without a redirect. */
  #staysPlain({ host, target }: InboundRequest): boolean {
    const match = this.#options.tables.specs.hostRoutes.match(
      host.replace(/\.$/, ''),
      target.startsWith('/') ? target : '/',
    );
    return match?.kind === 'function' && match.isHttp === true;
  }
}
