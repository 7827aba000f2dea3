/**
 * Defines the settings that concern a function's format, which is the form of its code, such as a static
 * site, a Lambda handler or a Cloudflare Worker. A key is a setting in baton.yaml. `FormatKeys` are the
 * user's keys `assets` and `lambda`, which only packaging reads. `Implied` has the facts that packaging finds
 * in the code, and from which the command line derives further settings (format-keys.ts).
 */
import { ADAPTER_DIRECTORY, type LambdaEvent } from '../../lib/formats.ts';
import { invalidPath } from '../files/source.ts';

/** The key `assets`, which describes static files that are served before the function's code is called. */
export interface AssetsKey {
  /**
   * The directory of the files. It is undefined if the function is a site already, and the key only has
   * options for it.
   */
  readonly directory?: string | undefined;
  /**
   * An absolute path. `directory` is looked up relative to it first, and then relative to the function's
   * directory.
   */
  readonly from: string;
  /** True if a path without a file gets the index page, as a single-page application needs. */
  readonly spa?: boolean | undefined;
  /** The paths for which the function's code is called before a file is looked up. */
  readonly handlerFirst?: readonly string[] | undefined;
}

export interface FormatKeys {
  readonly assets?: AssetsKey | undefined;
  readonly lambda?:
    { readonly handler?: string | undefined; readonly event?: LambdaEvent | undefined } | undefined;
  /**
   * This is set for a function that is imported from the file of a Lambda project, such as a SAM template.
   */
  readonly imported?: { readonly goPackage: string | undefined } | undefined;
}

export interface Implied {
  /**
   * The schedules of a Cloudflare Worker. They replace those that an earlier deployment took from its
   * wrangler file.
   */
  readonly schedules?: readonly { readonly cron: string; readonly path: string }[];
  /**
   * The variables from a wrangler file or serverless.yml. They are packaged with the code, as defaults for
   * `env`.
   */
  readonly variables?: Readonly<Record<string, unknown>> | undefined;
  readonly isLambda?: boolean;
  /**
   * The handler of a Lambda function. It is empty for a program that fetches its events from Lambda's Runtime
   * API.
   */
  readonly handler?: string | undefined;
  /** True if the code serves Socket.IO, whose sessions are in the memory of one process. */
  readonly hasSessions?: boolean;
  /** True for a Lambda handler that has the AWS SDK, or reads AWS_REGION itself. */
  readonly needsRegion?: boolean;
}

/**
 * Returns the path of the generated module that starts the adapter (adapter.ts). The name encodes
 * `lambda.event` and whether `assets` is set, as in `main-assets.mjs`. An older revision does not store those
 * keys, so the next deployment reads them from this name (`keysShownBy`).
 */
export function adapterEntry({ assets, lambda }: FormatKeys = {}): string {
  const marks = [assets && 'assets', lambda?.event === '2.0' ? undefined : lambda?.event].filter(Boolean);
  return `${ADAPTER_DIRECTORY}/${['main', ...marks].join('-')}.mjs`;
}

/** The path in the artifact of the script that runs a Lambda handler written in Python. */
export const PYTHON_ADAPTER: string = `${ADAPTER_DIRECTORY}/lambda.py`;

/** Returns the format keys that a revision was packaged with, as far as its entry or command shows them. */
export function keysShownBy(
  entry: string,
  command: readonly string[],
): { hasAssets: boolean; event: string | undefined } {
  const marks = entry.startsWith(`${ADAPTER_DIRECTORY}/`) ? entry.replace(/\.mjs$/, '').split('-') : [];
  const words = command.includes(PYTHON_ADAPTER) ? command : marks;
  return {
    hasAssets: marks.includes('assets'),
    event: words.find((word) => word === '1.0' || word === 'json'),
  };
}

/**
 * Refuses format keys, for an image or an artifact that is uploaded already.
 * @throws BatonError `invalid-argument` that names the key
 */
export function demandNoFormatKeys({ assets, lambda }: FormatKeys = {}): void {
  if (assets !== undefined || lambda !== undefined)
    throw invalidPath(
      `${assets === undefined ? 'lambda' : 'assets'}: applies only to code that baton packages`,
      'remove it, or deploy a directory instead of an image',
    );
}
