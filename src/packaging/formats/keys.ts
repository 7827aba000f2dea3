/**
 * Defines the keys that concern a function's format, such as a static site, a Lambda handler or a Cloudflare
 * Worker. `FormatKeys` are the user's keys `assets` and `lambda`, which only packaging reads. `Implied` has
 * the facts that packaging finds, and from which the command line derives further keys (format-keys.ts).
 */
import { ADAPTER_DIRECTORY, type LambdaEvent } from '../../lib/formats.ts';
import { invalidPath } from '../files/source.ts';

export interface AssetsKey {
  /**
   * The directory of the files. It is undefined if the function is a site already, and the key only has
   * options for it.
   */
  readonly directory?: string | undefined;
  /** An absolute path. `directory` is relative to it, or else to the function's directory. */
  readonly from: string;
  readonly spa?: boolean | undefined;
  readonly handlerFirst?: readonly string[] | undefined;
}

export interface FormatKeys {
  readonly assets?: AssetsKey | undefined;
  readonly lambda?:
    { readonly handler?: string | undefined; readonly event?: LambdaEvent | undefined } | undefined;
  /** This is set for a function from the file of a Lambda project. */
  readonly imported?: { readonly goPackage: string | undefined } | undefined;
}

export interface Implied {
  /** The schedules of a Cloudflare Worker. They replace those that its file had before. */
  readonly schedules?: readonly { readonly cron: string; readonly path: string }[];
  /**
   * The variables from a wrangler file or serverless.yml. They are packaged with the code, as defaults for
   * `env`.
   */
  readonly variables?: Readonly<Record<string, unknown>> | undefined;
  readonly isLambda?: boolean;
  /** The handler of a Lambda function. It is empty for a client of the Runtime API. */
  readonly handler?: string | undefined;
  /** Whether it serves Socket.IO, whose sessions are in the memory of one process. */
  readonly hasSessions?: boolean;
  /** Whether it is a Lambda handler that has the AWS SDK, or reads the region itself. */
  readonly needsRegion?: boolean;
}

/**
 * Returns the path of the adapter's entry. An older revision does not store the format keys, so this name
 * shows those that the next deployment must not forget.
 */
export function adapterEntry({ assets, lambda }: FormatKeys = {}): string {
  const marks = [assets && 'assets', lambda?.event === '2.0' ? undefined : lambda?.event].filter(Boolean);
  return `${ADAPTER_DIRECTORY}/${['main', ...marks].join('-')}.mjs`;
}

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
