/**
 * The configuration of the adapter that packaging adds to an artifact. Both sides come from one build, so it
 * has no version.
 */
import { isMap } from './objects.ts';

/** The adapter's directory in an artifact. */
export const ADAPTER_DIRECTORY = '.baton-adapter';
/** The directory of a downloaded Node or Python in an artifact. */
export const INTERPRETER_DIRECTORY = '.baton-interpreter';
/**
 * The project's directory in an artifact that would otherwise be only a bundle, a site or the output of a
 * build.
 */
export const TASK_DIRECTORY = '.baton-project';
/**
 * Shell commands in an artifact, which prepare the directory and the variables of a run, a release command or
 * a process.
 */
export const TASK_SETUP_FILE = '.baton-setup.sh';
/** The directory of a site's files, inside the adapter's. */
export const SITE_DIRECTORY = 'site';
/** The path of the schedules that come from wrangler's file. */
export const SCHEDULED_PATH = '/__scheduled';

/**
 * The adapter must not import the table of limits: a new limit would change the artifacts that contain it.
 */
export const LAMBDA_BODY_BYTES = 10_485_760;

export interface SiteFile {
  readonly type: string;
  readonly bytes: number;
  /** Of the content. */
  readonly hash: string;
  /** A build has named it by its content. */
  readonly isImmutable?: boolean;
}

/** The requests that a rule applies to. */
export interface RuleSource {
  /** A regular expression for the decoded path. Its named groups are the placeholders. */
  readonly pattern: string;
  /** The host of each matching request, followed by its path, contains all of them, if case is ignored. */
  readonly texts: readonly string[];
  readonly host?: string;
  /** The rule does not apply to HTTPS. */
  readonly isPlainHttp?: boolean;
}

export interface HeaderRule extends RuleSource {
  /** Names are in lower case. Null removes the header. */
  readonly headers: readonly (readonly [name: string, value: string | null])[];
}

export interface RedirectRule extends RuleSource {
  /** A path or a URL, encoded. */
  readonly to: string;
  /** Outside 3xx, the file at `to` is sent with this status. */
  readonly status: number;
  /** It also applies where the site has a file. */
  readonly isForced: boolean;
}

export interface SiteRules {
  readonly headers: readonly HeaderRule[];
  readonly redirects: readonly RedirectRule[];
}

export interface SiteConfig {
  /** By URL path, decoded. Nothing else is served. */
  readonly files: Readonly<Record<string, SiteFile>>;
  /** The page for deep links of a single-page application. */
  readonly fallback: string | undefined;
  /** The path under which its pages expect the site, such as `/shop`. The files are served there too. */
  readonly base?: string | undefined;
  /**
   * Paths that go to the handler although they match a file: `*` is any text, and a leading `!` makes an
   * exception.
   */
  readonly handlerFirst: readonly string[];
  readonly rules?: SiteRules | undefined;
}

/** API Gateway's payload formats, or the request's body as it is. */
export type LambdaEvent = '2.0' | '1.0' | 'json';

export interface LambdaConfig {
  /** `FILE.FUNCTION` */
  readonly handler: string;
  readonly event: LambdaEvent;
  /** Starts a client of the Runtime API. The function then has no module. */
  readonly command?: readonly string[];
}

export interface LambdaRoute {
  /** In upper case, or `ANY`. */
  readonly method: string;
  /** Such as `/notes/{id}`, `/{proxy+}` or `$default`. */
  readonly path: string;
  readonly event: Exclude<LambdaEvent, 'json'>;
  /** It serves only callers with a credential. */
  readonly isProtected: boolean;
  /** baton cannot serve it. It gets 501, so that its requests reach no wider route. */
  readonly isUnsupported?: boolean;
  /** The function to which a gateway passes its requests. Undefined there: that function is not deployed. */
  readonly target?: string | undefined;
}

/**
 * Each function from the file of a Lambda project has this variable. Its value is {@link ProjectFacts}, as
 * JSON.
 */
export const PROJECT_VARIABLE = 'BATON_LAMBDA_PROJECT';
/** After a project's name, it names the gateway for callers of protected routes. */
export const PRIVATE_SUFFIX = '-private';
/** A gateway passes the route and the caller's headers in it, because the data plane replaces those. */
export const GATEWAY_HEADER = 'x-lambda-gateway';
/**
 * Data planes set it to `internal` while the function is. Other functions may then call its protected routes.
 */
export const ACCESS_HEADER = 'x-baton-access';

/** The items of a list that a file declares, but whose values baton could not determine. */
export interface UnknownItems {
  readonly count: number;
  /** The texts of the items in force that stand for them. */
  readonly kept: readonly string[];
}

/** Revisions store it, so its keys may not change. The adapters and the next deployment read it. */
export interface ProjectFacts {
  readonly name: string;
  /** The first that matches counts. Empty: the function takes JSON events. */
  readonly routes: readonly LambdaRoute[];
  /** The keys that came from the file, such as `env.TABLE`. They are removed when they leave it. */
  readonly declared: readonly string[];
  /**
   * Each is present if its list has both known and unknown items. The next deployment then knows which is
   * which.
   */
  readonly unknownTriggers?: UnknownItems | undefined;
  readonly unknownRoutes?: UnknownItems | undefined;
  readonly isGateway?: boolean | undefined;
  /** The user has made it public although the file protects all its routes. */
  readonly isOpened?: boolean | undefined;
  /** It has a protected route, and its adapter reads {@link ACCESS_HEADER}. */
  readonly readsAccess?: boolean | undefined;
  /** In stored artifacts, instead of that header: it was deployed with `access: internal`. */
  readonly isInternal?: boolean | undefined;
  /** A deployment has given it the setting `oldRevisions`, so later ones leave that to the user. */
  readonly gotOldRevisions?: boolean | undefined;
  /** The gateways of further APIs. */
  readonly gateways?: readonly string[] | undefined;
}

export interface AdapterConfig {
  readonly site?: SiteConfig;
  /** The site's name in the handler's `env`. */
  readonly binding?: string;
  /** Defaults for the handler's `env`, of any JSON type. */
  readonly variables?: Readonly<Record<string, unknown>>;
  /** Schedules were derived from wrangler's file, so the module must handle them. */
  readonly needsScheduled?: boolean;
  /** The module gets the globals, the request and the context of a Cloudflare Worker. */
  readonly isWorker?: boolean;
  readonly lambda?: LambdaConfig;
  /** The function is the gateway of a Lambda project, and has no module. */
  readonly isGateway?: boolean;
}

/**
 * The exit status of a sandbox that ends a call at its timeout, as that of timeout(1). The leader reads it,
 * and `lambda.py` has a copy.
 */
export const TIMEOUT_STATUS = 124;

/** The part of the revision key `packaging` that the leader reads. */
export interface ProcfileFacts {
  /** The names of the commands that run in bash where there is one. */
  readonly inBash?: readonly string[] | undefined;
  /** The names of the processes that got an instance without a count, as they did up to 0.12. */
  readonly uncounted?: readonly string[] | undefined;
}

/** @param value of {@link PROJECT_VARIABLE}. A user's own variable of that name counts as none */
export function projectFactsIn(value: string | undefined): ProjectFacts | undefined {
  if (value === undefined) return undefined;
  try {
    const facts = JSON.parse(value) as ProjectFacts;
    const { name, declared, routes } = facts;
    return typeof name === 'string' && Array.isArray(declared) && routes.every(isMap) ? facts : undefined;
  } catch {
    return undefined;
  }
}
