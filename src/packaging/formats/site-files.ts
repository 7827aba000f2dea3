/** Chooses the files of a directory that a site serves. Everything that is chosen is public, so the rest is not packaged at all. */
import { existsSync, readdirSync, realpathSync, type Stats } from 'node:fs';
import { join, relative } from 'node:path';
import { demandFewFiles } from '../artifact/file-count.ts';
import { listed } from '../files/file-choice.ts';
import { contains, IGNORE_FILE, ignoreRules, isLeftOut } from '../files/left-out.ts';
import { projectRoot } from '../files/project-root.ts';
import { mayHoldSecrets } from '../files/secrets.ts';
import { statOf } from '../files/source.ts';

const HIDDEN = /(?:^|\/)\.(?!well-known(?:\/|$))/;
/** At the top of the directory they belong to tools. A build may have a `node_modules` below. */
const OF_TOOLS = /^(?:node_modules|baton\.ya?ml|wrangler\.(?:toml|jsonc?)|_worker\.js|_headers|_redirects)$/;
/** Rules of Netlify and Cloudflare. */
const RULE_FILES = ['_headers', '_redirects'];
/** A page about secrets is none. */
const FOR_BROWSERS = /\.(?:html?|css|m?js|map|svg|png|jpe?g|gif|webp|avif|ico|woff2?|mp[34]|webm|pdf|wasm)$/i;

export interface SiteFiles {
  /** Absolute paths, by their path below the directory, in a fixed order. */
  readonly files: ReadonlyMap<string, string>;
  readonly notices: readonly string[];
}

/**
 * @param directory without links
 * @param settingFiles files that the function's settings were read from
 */
export function siteFiles(directory: string, settingFiles: readonly string[]): SiteFiles {
  const root = projectRoot(directory);
  const rules = [
    ...[...new Set([directory, root])].map((at) => ignoreRules(at, IGNORE_FILE)),
    ignoreRules(directory, '.assetsignore'),
    // Rules that ignore the site itself, such as dist/, say nothing about its files.
  ].filter((one) => one.of(directory, true) !== 'ignored');
  const files = new Map<string, string>();
  const refused: string[] = [];
  const objection = (source: string, stat: Stats): string | undefined => {
    if (
      !contains(root, source) ||
      HIDDEN.test(relative(contains(directory, source) ? directory : root, source))
    )
      return 'a link to a hidden file, or out of the project';
    const isSecret = stat.isFile() && !FOR_BROWSERS.test(source) && mayHoldSecrets(source, stat, []);
    return isSecret || settingFiles.includes(source) ? 'may hold secrets' : undefined;
  };
  const walk = (folder: string, above: readonly string[]): void => {
    for (const entry of readdirSync(folder).sort()) {
      const place = join(folder, entry);
      const name = relative(directory, place);
      const stat = HIDDEN.test(name) || OF_TOOLS.test(name) || isLeftOut(place) ? undefined : statOf(place);
      if (stat === undefined) continue;
      const verdict = rules.map((one) => one.of(place, stat.isDirectory())).find(Boolean);
      const source = realpathSync(place);
      if (verdict === 'ignored' || above.includes(source)) continue;
      const reason = verdict === 'included' ? undefined : objection(source, stat);
      if (reason !== undefined) refused.push(`${name} (${reason})`);
      else if (stat.isDirectory()) walk(place, [...above, source]);
      else if (stat.isFile()) files.set(name.normalize(), source);
    }
  };
  demandFewFiles(directory, directory, (place, isDirectory) => {
    const name = place.slice(directory.length + 1);
    return (
      HIDDEN.test(name) ||
      OF_TOOLS.test(name) ||
      rules.some((one) => one.of(place, isDirectory) === 'ignored')
    );
  });
  walk(directory, [directory]);
  const ruleFiles = RULE_FILES.filter((name) => existsSync(join(directory, name)));
  const notices = [
    refused.length > 0 &&
      `not served: ${listed(refused)}; to serve one, add the line "!/PATH" to ${IGNORE_FILE}`,
    ruleFiles.length > 0 &&
      `warning: the rules in ${ruleFiles.join(' and ')} are not applied; use a handler for them`,
  ];
  return { files, notices: notices.filter((notice) => notice !== false) };
}
