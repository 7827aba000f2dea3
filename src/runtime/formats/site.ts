/**
 * Chooses the file of a static site for a request. Only paths in the site's list are served, so no URL is
 * ever resolved on the disk.
 *
 * Methods other than GET and HEAD get 405. A directory's path without its final slash gets 307.
 */
import type { RedirectRule, SiteConfig } from '../../lib/formats.ts';
import { hasHashedName } from '../../lib/hashed-name.ts';
import { Buffer, URL } from '../node-globals.ts';
import { webClasses } from '../web-classes.ts';
import { earlierScript } from './earlier-scripts.ts';
import { FileResponses } from './file-responses.ts';
import { RuleIndex } from './rule-index.ts';
import { andThen, webResponseOf, type SiteRequest, type SiteResponse, type Soon } from './site-response.ts';
import { Rules, type MatchedRule } from './site-rules.ts';

const NOT_FOUND_PAGE = '404.html';

export class Site {
  readonly #config: SiteConfig;
  readonly #responses: FileResponses;
  readonly #rules: Rules | undefined;
  readonly #handlerFirst: RuleIndex<string>;
  /** The top directories that have scripts with hashed names. */
  #scriptRoots: ReadonlySet<string> | undefined;

  constructor(config: SiteConfig, directory: string) {
    this.#config = config;
    this.#responses = new FileResponses(directory);
    this.#rules = config.rules && new Rules(config.rules);
    this.#handlerFirst = new RuleIndex(config.handlerFirst, (one) => one.replace(/^!/, '').split('*'));
  }

  /** The response of a site that has no handler. */
  serve(request: SiteRequest): Soon<SiteResponse> {
    const path = pathOf(request);
    if (path === undefined) return plain(400, 'Bad Request');
    if (!isRead(request)) return plain(405, 'Method Not Allowed', { allow: 'GET, HEAD' });
    // Crawlers and curl accept anything.
    const isPage = acceptsHtml(request) || (acceptsAnything(request) && !/\.[^/]*$/.test(path));
    const found = this.#find(request, path, isPage, () => true);
    const response = andThen(found, (file) => file ?? this.#notFound(request, path));
    return andThen(response, (one) => this.#withHeaders(request, path, one));
  }

  /** For a handler, which may read the body: it is not compressed. */
  async fetch({ method, url, headers: given }: Request): Promise<Response> {
    const headers = new (webClasses().Headers)(given);
    headers.delete('accept-encoding');
    return webResponseOf(await this.serve({ method, url, headers }));
  }

  /** Undefined: the request is the handler's. */
  beforeHandler(request: SiteRequest): Soon<SiteResponse | undefined> {
    const path = pathOf(request);
    if (path === undefined || !isRead(request) || request.headers.has('upgrade')) return undefined;
    if (isHandlerFirst(this.#handlerFirst.candidates([path]), path)) return undefined;
    const isPage = acceptsHtml(request);
    // A rule for all missing paths must leave the handler its requests.
    const applies = (rule: RedirectRule): boolean => isRedirect(rule) || (isPage && rule.status === 200);
    const found = this.#find(request, path, isPage, applies);
    return andThen(found, (file) => file && this.#withHeaders(request, path, file));
  }

  /** @param applies whether a rule without `!` may answer */
  #find(
    request: SiteRequest,
    asked: string,
    isPage: boolean,
    applies: (rule: RedirectRule) => boolean,
  ): Soon<SiteResponse | undefined> {
    const path = this.#withoutBase(asked);
    const rules = this.#rules?.redirectsOf(request, asked) ?? [];
    // The first matching rule decides, and yields to a file unless it is forced.
    const rule = rules.find((one) => (one.isForced || applies(one)) && !isLoop(one, request));
    const byRule = (): Soon<SiteResponse> | undefined => rule && this.#follow(request, rule);
    return (
      (rule?.isForced === true ? byRule() : undefined) ??
      this.#insteadOfHidden(request, asked, path) ??
      this.#match(request, path) ??
      andThen(
        this.#earlierScript(request, path),
        (script) => script ?? byRule() ?? this.#fallback(request, path, isPage),
      )
    );
  }

  /** A forced rule hides a file under each of its paths, and also if the rule's target is missing. */
  #insteadOfHidden(request: SiteRequest, asked: string, path: string): Soon<SiteResponse> | undefined {
    const file = this.#rules && this.#fileAt(path);
    if (file === undefined) return undefined;
    const rules = this.#rules?.redirectsOf(request, asked, this.#pathsOf(file)) ?? [];
    // An earlier rule that leads to the file exempts it. Other rules without `!` do not weaken one that
    // denies.
    for (const rule of rules) {
      if (rule.status < 400 && this.#targetOf(rule) === file) {
        if (isRedirect(rule)) continue;
        return undefined;
      }
      if (rule.isForced && (rule.status >= 400 || rule === rules[0]))
        return this.#follow(request, rule) ?? this.#notFound(request, path);
    }
    return undefined;
  }

  #pathsOf(file: string): readonly string[] {
    const { base } = this.#config;
    const own = new Set([file, file.replace(/\.html$/, ''), file.replace(/\/index\.html$/, '/')]);
    return [...own].flatMap((one) => (base === undefined ? [one] : [one, base + one]));
  }

  /**
   * Whether a placeholder has led to a denied file. A target that is denied as it is written is meant to be
   * served this way.
   */
  #leaks(request: SiteRequest, { to, template }: MatchedRule, file: string): boolean {
    if (to === template || this.#rules === undefined) return false;
    const meant = new Set(this.#rules.redirectsOf(request, template).map(({ pattern }) => pattern));
    return this.#rules
      .redirectsOf(request, file, this.#pathsOf(file))
      .some(({ isForced, status, pattern }) => isForced && status >= 400 && !meant.has(pattern));
  }

  #fileAt(path: string): string | undefined {
    return [path, `${path}.html`, `${path.replace(/\/$/, '')}/index.html`].find((one) => this.#has(one));
  }

  #targetOf({ to }: RedirectRule): string | undefined {
    // A placeholder must not lead out of the target's directory.
    if (to.split('/').includes('..')) return undefined;
    const path = this.#withoutBase(pathOf({ url: to.startsWith('/') ? `http://localhost${to}` : to }) ?? '');
    return this.#fileAt(path) ?? this.#fileAt(path.replace(/\/$/, ''));
  }

  #withoutBase(path: string): string {
    const { base = '' } = this.#config;
    return path.startsWith(`${base}/`) ? path.slice(base.length) : path;
  }

  #earlierScript(request: SiteRequest, path: string): Promise<SiteResponse | undefined> | undefined {
    if (!isHashedScript(path)) return undefined;
    const { files } = this.#config;
    this.#scriptRoots ??= new Set(
      Object.keys(files)
        .filter((name) => files[name]?.isImmutable === true && isHashedScript(name))
        .map(rootOf),
    );
    return this.#scriptRoots.has(rootOf(path)) ? earlierScript(request) : undefined;
  }

  /** Undefined: the rule is a rewrite to a file that the site lacks. */
  #follow(request: SiteRequest, rule: MatchedRule): Soon<SiteResponse> | undefined {
    const { to, status } = rule;
    if (isRedirect(rule)) return plain(status, 'Redirect', { location: locationOf(to, request) });
    const target = this.#targetOf(rule);
    const file = target === undefined || this.#leaks(request, rule, target) ? undefined : target;
    if (status < 400) return file === undefined ? undefined : this.#file(request, file, status);
    const asked = this.#withoutBase(pathOf(request) ?? '/');
    if (file !== undefined && file !== this.#fileAt(asked)) return this.#file(request, file, status);
    return status === 404 ? this.#notFound(request, asked) : plain(status, 'Not Available');
  }

  #withHeaders(request: SiteRequest, path: string, response: SiteResponse): SiteResponse {
    return this.#rules?.withHeaders(request, path, response) ?? response;
  }

  #match(request: SiteRequest, path: string): Soon<SiteResponse> | undefined {
    if (path.endsWith('/')) {
      const page = path.slice(0, -1);
      const isPage = this.#has(`${page}.html`);
      return (
        this.#file(request, `${path}index.html`) ?? (isPage ? redirect(request, '../', page, '') : undefined)
      );
    }
    const file = this.#file(request, path) ?? this.#file(request, `${path}.html`);
    return file ?? (this.#has(`${path}/index.html`) ? redirect(request, './', path, '/') : undefined);
  }

  #fallback(request: SiteRequest, path: string, isPage: boolean): Soon<SiteResponse> | undefined {
    const { fallback } = this.#config;
    return fallback === undefined || !isPage || path.includes('/.')
      ? undefined
      : this.#file(request, fallback);
  }

  /** With the 404 page of the nearest directory that has one. */
  #notFound(request: SiteRequest, path: string): Soon<SiteResponse> {
    for (let end = path.lastIndexOf('/'); end >= 0; end = end === 0 ? -1 : path.lastIndexOf('/', end - 1)) {
      const page = this.#file(request, path.slice(0, end + 1) + NOT_FOUND_PAGE, 404);
      if (page !== undefined) return page;
    }
    return plain(404, 'Not Found');
  }

  #has(path: string): boolean {
    return Object.hasOwn(this.#config.files, path);
  }

  #file(request: SiteRequest, path: string, status = 200): Soon<SiteResponse> | undefined {
    const file = this.#has(path) ? this.#config.files[path] : undefined;
    return file && this.#responses.of(request, path, file, status);
  }
}

/** Undefined: its escapes are invalid. */
function pathOf({ url }: Pick<SiteRequest, 'url'>): string | undefined {
  try {
    return decodeURIComponent(new URL(url).pathname).normalize();
  } catch {
    return undefined;
  }
}

const isHashedScript = (path: string): boolean => /\.(?:m?js|css)$/.test(path) && hasHashedName(path);
const rootOf = (path: string): string => /^\/[^/]*\//.exec(path)?.[0] ?? '/';
const isRedirect = ({ status }: RedirectRule): boolean => status >= 300 && status < 400;
const isRead = ({ method }: SiteRequest): boolean => method === 'GET' || method === 'HEAD';
const acceptsHtml = ({ headers }: SiteRequest): boolean =>
  /\btext\/html\b/i.test(headers.get('accept') ?? '');
const acceptsAnything = ({ headers }: SiteRequest): boolean => (headers.get('accept') ?? '*/*') === '*/*';

function isHandlerFirst(patterns: readonly string[], path: string): boolean {
  return (
    patterns.some((pattern) => matches(pattern, path)) &&
    !patterns.some((pattern) => pattern.startsWith('!') && matches(pattern.slice(1), path))
  );
}

/** Without a regular expression, whose time would grow with a power of the path's length. */
function matches(pattern: string, path: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return path === first;
  if (!path.startsWith(first)) return false;
  let at = first.length;
  for (const part of middle) {
    const found = path.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return path.slice(at).endsWith(last);
}

/**
 * The location is relative, so it is right under any prefix. Browsers do not keep a 307, which the next
 * deployment may make wrong.
 */
function redirect({ url }: SiteRequest, from: string, path: string, end: string): SiteResponse {
  const name = encodeURIComponent(path.slice(path.lastIndexOf('/') + 1));
  return plain(307, 'Temporary Redirect', { location: `${from}${name}${end}${new URL(url).search}` });
}

/** A final slash is optional in a rule, so `/docs /docs/` also matches its own target. */
function isLoop(rule: RedirectRule, { url }: SiteRequest): boolean {
  return isRedirect(rule) && rule.to === new URL(url).pathname;
}

/** Keeps the request's query unless the target has one, and the prefix under which the site was called. */
function locationOf(to: string, { url, headers }: SiteRequest): string {
  const given = headers.get('x-forwarded-prefix') ?? '';
  const prefix = to.startsWith('/') && /^(?:\/[^/\\]+)+$/.test(given) ? given : '';
  return prefix + (to.includes('?') ? to : to.replace(/#|$/, (end) => new URL(url).search + end));
}

function plain(status: number, text: string, headers: Readonly<Record<string, string>> = {}): SiteResponse {
  const body = Buffer.from(`${text}\n`);
  const own = { 'content-type': 'text/plain;charset=UTF-8', 'content-length': `${body.length}` };
  // `Headers` checks a location, which may have text from the request.
  return {
    status,
    headers: [...new (webClasses().Headers)({ 'cache-control': 'no-store', ...own, ...headers })],
    body,
  };
}
