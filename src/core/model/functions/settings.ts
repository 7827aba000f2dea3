/**
 * Settings belong to a function and not to a revision (ADR 34). A deployment carries them, they take effect
 * at once, and a rollback leaves them as they are. Each has one row in `SETTINGS`. Version checks, the gate's
 * fast path, previews, Lambda projects, the dashboard and the tests' samples follow from that row. A value is
 * JSON, so it needs no proto field and no codec.
 *
 * The gate is the code in a data plane that checks requests against these settings. A preview is a temporary
 * copy of a function. The last release is the one before this one, and a capability names a feature that it
 * lacks.
 *
 * To add a setting, edit these files. The compiler or a test fails until each step is done.
 *
 *   1. This file: add an optional property to `FunctionSettings`, and a row to `SETTINGS` with a new
 *      capability (capabilities.ts).
 *   2. api/resources/function-keys/settings.ts: add its schema, with its text for the manual.
 *   3. The code that reads it, from `RoutedFunction.settings` in a data plane or from
 *      `FunctionRecord.settings` in the leader. A restriction belongs in data-plane/access/gate.ts.
 *      test/unit/access/enforcement.test.ts fails unless the row's sample makes a data plane refuse a
 *      request. Write a test of your own for a setting with another effect.
 *   4. data-plane/http/answers.ts, if a refusal needs a new error code.
 *   5. CHANGELOG.md: name it in the section of the next release.
 *
 * Then `npm run docs` rewrites the reference pages, baton.schema.json and the dashboard's list of effects.
 */
import { canonical } from '../canonical.ts';
import type { AccessSettings } from './access.ts';
import type { AsyncSettings } from '../call.ts';
import { versionOfFeatures, type CapabilityName, type Feature } from '../capabilities.ts';
import type { HostRoute } from './host-route.ts';
import type { Hsts } from '../cluster/https.ts';
import type { Trigger } from './trigger.ts';

export interface Preview {
  readonly name: string;
  /** The wall-clock time at which the leader deletes the function. */
  readonly expiresMs: number;
  /** The functions outside the preview that it may call. Without the list, it may call none. */
  readonly allowCalls?: readonly string[];
}

/**
 * Each value is JSON, in the canonical form of its key in a function document. A setting is absent if its
 * value is the `default` of its row in `SETTINGS`.
 */
export interface FunctionSettings extends AccessSettings {
  readonly routes?: readonly HostRoute[];
  /**
   * Whether a path prefix that a route strips from requests is put back in responses. By default, that
   * happens only where a redirect or a cookie would not work without it.
   */
  readonly restorePrefix?: boolean;
  /** Whether text responses are compressed, as they are by default. */
  readonly compress?: boolean;
  readonly hsts?: Hsts | false;
  readonly async?: AsyncSettings;
  readonly triggers?: readonly Trigger[];
  readonly preview?: Preview;
}

export type SettingName = keyof FunctionSettings;

/**
 * - `restricts-callers`: the setting decides who may call the function. A preview inherits it from
 *   production.
 * - `restricts-requests`: it refuses some requests, whoever sends them.
 * - `shapes-http`: it changes the routing of requests or their responses, and refuses none.
 * - `other`: it does not concern the function's address.
 */
type SettingEffect = 'restricts-callers' | 'restricts-requests' | 'shapes-http' | 'other';

interface Setting<Name extends SettingName> {
  readonly effect: SettingEffect;
  /**
   * The capability of a setting that the last release lacks. While a replica or data plane runs that release,
   * the setting is refused by its name.
   */
  readonly since?: CapabilityName;
  /**
   * A value in canonical form that is not the default, together with the settings that it requires. Tests
   * deploy it.
   */
  readonly sample: FunctionSettings & Required<Pick<FunctionSettings, Name>>;
  /** This value is the same as none, and is not stored. */
  readonly default?: FunctionSettings[Name];
  /**
   * An alternative to `default`. Callers are treated the same with this value as without the setting. But the
   * value is stored, because earlier releases stored it.
   */
  readonly storedDefault?: FunctionSettings[Name];
  /** Data planes do not receive the setting, so their version does not matter. */
  readonly isLeaderOnly?: true;
  /**
   * A deployment that omits the setting keeps it. That is also so for a setting that restricts callers,
   * except that a new `access` may drop `jwt` and `callers`.
   */
  readonly isSticky?: true;
  /** Returns the inner keys and values in use that the last release would misread. */
  later?(value: NonNullable<FunctionSettings[Name]>): readonly Feature[];
}

export const SETTINGS: { readonly [Name in SettingName]: Setting<Name> } = {
  routes: {
    effect: 'shapes-http',
    sample: { routes: ['shop.example.com', { route: 'shop.example.com/api', stripPrefix: true }] },
    default: [],
  },
  async: {
    effect: 'other',
    sample: { async: { attempts: 3, backoffMs: 500, onFailure: 'alert' } },
    default: {},
  },
  access: { effect: 'restricts-callers', sample: { access: 'key' }, default: 'public' },
  jwt: {
    effect: 'restricts-callers',
    sample: {
      access: 'jwt',
      jwt: {
        issuer: 'https://login.example.com',
        audience: 'shop',
        jwksUrl: 'https://login.example.com/keys',
      },
    },
  },
  callers: {
    effect: 'restricts-callers',
    sample: { access: 'internal', callers: ['billing', 'shop-*'] },
    default: ['*'],
  },
  oldRevisions: {
    effect: 'restricts-callers',
    sample: { oldRevisions: 'internal' },
    storedDefault: 'internal',
  },
  cors: {
    effect: 'restricts-requests',
    sample: {
      cors: {
        origins: ['https://shop.example.com'],
        methods: ['PUT'],
        headers: ['x-a'],
        exposeHeaders: ['x-b'],
        credentials: true,
        maxAgeSeconds: 5,
      },
    },
  },
  rateLimit: {
    effect: 'restricts-requests',
    sample: { rateLimit: { requests: 2, windowMs: 60_000, per: 'client' } },
  },
  maxBody: { effect: 'restricts-requests', sample: { maxBody: 1_000 } },
  restorePrefix: { effect: 'shapes-http', sample: { restorePrefix: true } },
  compress: { effect: 'shapes-http', sample: { compress: false } },
  hsts: {
    effect: 'shapes-http',
    sample: { hsts: { maxAge: 600, includeSubDomains: true } },
    default: false,
  },
  triggers: {
    effect: 'other',
    sample: { triggers: [{ every: '30s', path: '/poll' }] },
    default: [],
    isLeaderOnly: true,
  },
  preview: {
    effect: 'other',
    sample: { preview: { name: 'pr-12', expiresMs: 5_000, allowCalls: ['auth'] } },
    isSticky: true,
  },
};

export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[];

export const isSettingName = (key: string): key is SettingName => Object.hasOwn(SETTINGS, key);

export function settingsWithEffect(...effects: readonly SettingEffect[]): readonly SettingName[] {
  return SETTING_NAMES.filter((name) => effects.includes(SETTINGS[name].effect));
}

/** Returns the value that applies while the setting is absent, if it can be written. */
export function defaultOf(name: SettingName): unknown {
  return SETTINGS[name].default ?? SETTINGS[name].storedDefault;
}

/** Whether a deployment that omits the setting keeps it, because the default would remove a protection. */
export function isSticky(name: SettingName): boolean {
  return SETTINGS[name].effect === 'restricts-callers' || SETTINGS[name].isSticky === true;
}

/**
 * Returns the lowest version of a data plane that knows all of these settings. It is 0 if any will do, and
 * infinite if one is from a later release.
 */
export function versionOfSettings(settings: FunctionSettings | undefined): number {
  if (settings === undefined) return 0;
  if (!Object.keys(settings).every(isSettingName)) return Infinity;
  return versionOfFeatures(featuresOfSettings(settings));
}

/** Returns the settings, and the parts of settings, that the last release lacks. */
export function featuresOfSettings(settings: FunctionSettings = {}): Feature[] {
  const named = SETTING_NAMES.flatMap((name) => {
    const { since } = SETTINGS[name];
    return since === undefined || settings[name] === undefined ? [] : [{ name, since }];
  });
  return [...named, ...laterFeaturesOf(settings)];
}

/** Returns the parts that a release which knows the setting's name may still misread. */
export function laterFeaturesOf(settings: FunctionSettings): Feature[] {
  return SETTING_NAMES.flatMap((name) =>
    settings[name] === undefined ? [] : (SETTINGS[name].later?.(settings[name] as never) ?? []),
  );
}

/** Returns the settings that `keep` accepts, or undefined if none is left. */
function filtered(
  settings: FunctionSettings | undefined,
  keep: (name: SettingName, value: unknown) => boolean,
): FunctionSettings | undefined {
  if (settings === undefined) return undefined;
  const names = SETTING_NAMES.filter((name) => settings[name] !== undefined && keep(name, settings[name]));
  return names.length === 0 ? undefined : Object.fromEntries(names.map((name) => [name, settings[name]]));
}

export function withoutDefaults(settings: FunctionSettings | undefined): FunctionSettings | undefined {
  return filtered(settings, (name, value) => canonical(value) !== canonical(SETTINGS[name].default));
}

/**
 * Removes `oldRevisions: public`. Up to 0.11, that was the default and was not stored, and the hashes of logs
 * depend on that.
 */
export function withoutPublicRevisions(settings: FunctionSettings | undefined): FunctionSettings | undefined {
  return filtered(settings, (name, value) => name !== 'oldRevisions' || value !== 'public');
}

/** Returns the settings without the fields that the cluster adds to triggers. */
export function asDeployed(settings: FunctionSettings): FunctionSettings {
  const triggers = settings.triggers?.map(({ since: _since, position: _position, ...trigger }) => trigger);
  return triggers === undefined ? settings : { ...settings, triggers };
}

/** Returns the settings that data planes receive. */
export function routedSettings(settings: FunctionSettings | undefined): FunctionSettings | undefined {
  return filtered(settings, (name) => SETTINGS[name].isLeaderOnly !== true);
}

/** Returns the settings in `after` that are new or have another value. */
export function newSettings(
  before: FunctionSettings | undefined,
  after: FunctionSettings | undefined,
): FunctionSettings | undefined {
  return filtered(after, (name, value) => canonical(value) !== canonical(before?.[name]));
}

/**
 * Returns the settings that are in force although a deployment has omitted them, and that differ from their
 * default.
 */
export function keptSettings(inForce: FunctionSettings | undefined, given: FunctionSettings): SettingName[] {
  const kept = filtered(inForce, (name, value) => !Object.hasOwn(given, name) && value !== defaultOf(name));
  return Object.keys(kept ?? {}) as SettingName[];
}

interface Deployed {
  readonly settings?: FunctionSettings;
  readonly percent: number;
}

/**
 * Returns the settings after a deployment. Usually an omitted setting returns to its default. But a
 * deployment that leaves traffic to other revisions does not describe the whole function, so it keeps the
 * settings that it omits. So does one from a client that knows no settings. `staysIfOmitted` has the
 * exceptions.
 */
export function settingsAfter(
  current: FunctionSettings | undefined,
  deployment: Deployed,
): FunctionSettings | undefined {
  const { settings } = deployment;
  if (settings === undefined) return current;
  return withoutDefaults({ ...filtered(current, (name) => staysIfOmitted(name, deployment)), ...settings });
}

/** Returns the settings that a deployment states or resets. */
export function describedSettings(deployment: Deployed): SettingName[] {
  const { settings } = deployment;
  if (settings === undefined) return [];
  return SETTING_NAMES.filter((name) => settings[name] !== undefined || !staysIfOmitted(name, deployment));
}

/** Whether the function keeps a setting that this deployment omits. */
export function staysIfOmitted(name: SettingName, { settings, percent }: Deployed): boolean {
  // `jwt` and `callers` belong to the `access` that they came with.
  if (name === 'jwt') return settings?.access === undefined;
  if (name === 'callers') return (settings?.access ?? 'internal') === 'internal';
  return percent < 100 || isSticky(name);
}
