/** Chooses the release whose defaults a deployment has (lib/defaults.ts). */
import {
  DEFAULTS,
  hasDefault,
  LATEST_DEFAULTS,
  releaseNamed,
  type DefaultName,
  type DeploymentDefaults,
} from '../lib/defaults.ts';

/** The last release without the key `defaults`. */
const LAST_UNSTORED = '0.5';

interface StoredKeys {
  readonly defaults?: string | undefined;
  readonly packaging?: string | undefined;
}

export interface ChosenDefaults extends DeploymentDefaults {
  /** `if-needed`: only if the revision would otherwise count as another release, so that unchanged code adds no revision. */
  readonly storing: 'always' | 'if-needed' | 'never';
}

/** Of the earlier releases, only 0.5 stored `packaging`, and it noted a `passedWish` there only for a function of 0.4. */
export function releaseOf({ defaults, packaging }: StoredKeys): string {
  return defaults ?? (packaging === undefined || packaging.includes('"passedWish":') ? '0.4' : LAST_UNSTORED);
}

/**
 * @param asked by a flag or a project file
 * @param inForce undefined: the function is new
 * @param isStorable false while a replica could not store the key
 * @throws BatonError `invalid-argument` for an unknown release
 */
export function chooseDefaults(
  asked: unknown,
  inForce: StoredKeys | undefined,
  isStorable: boolean,
): ChosenDefaults {
  const before = inForce && releaseOf(inForce);
  if (asked !== undefined) {
    const release = releaseNamed(typeof asked === 'string' ? asked : JSON.stringify(asked));
    return { release, before, storing: 'always' };
  }
  if (!isStorable) return { release: before ?? LAST_UNSTORED, before, storing: 'never' };
  const isAssumed = inForce !== undefined && inForce.defaults === undefined;
  return { release: before ?? LATEST_DEFAULTS, before, storing: isAssumed ? 'if-needed' : 'always' };
}

/** The key of the new revision, if it gets one. */
export function defaultsKey(
  { release, storing }: ChosenDefaults,
  packaging: string | undefined,
): Pick<StoredKeys, 'defaults'> {
  const isNeeded = storing === 'if-needed' && releaseOf({ packaging }) !== release;
  return storing === 'always' || isNeeded ? { defaults: release } : {};
}

/** Lists the defaults that an existing function gains or loses. */
export function changedDefaultsLines(name: string, { release, before }: DeploymentDefaults): string[] {
  if (before === undefined || before === release) return [];
  const rows = (Object.keys(DEFAULTS) as DefaultName[])
    .filter((row) => hasDefault(release, row) !== hasDefault(before, row))
    .map((row) => `  ${hasDefault(release, row) ? 'new' : 'no longer'}: ${DEFAULTS[row].text}`);
  return [`${name}: gets the defaults of ${release} instead of ${before}`, ...rows];
}

/** For `describe`. */
export function defaultsText(keys: StoredKeys): string {
  const release = releaseOf(keys);
  if (release === LATEST_DEFAULTS) return release;
  const note = keys.defaults === undefined ? ' (assumed)' : '';
  return `${release}${note}; baton deploy --defaults latest adopts those of ${LATEST_DEFAULTS}`;
}
