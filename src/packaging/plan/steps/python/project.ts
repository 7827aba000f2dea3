/**
 * Reads how a Python project describes its own package
 * (https://packaging.python.org/en/latest/specifications/pyproject-toml/), and decides whether the project
 * needs that package installed. Most applications run from their directory, but some use the scripts or the
 * metadata that only an installation creates. steps.ts plans accordingly.
 */
import { basename, join, relative } from 'node:path';
import { isMap } from '../../../../lib/objects.ts';
import { factOf } from '../../../common/file-facts.ts';
import { entriesOf, statOf } from '../../../../sources/paths.ts';
import { ownFiles } from '../../../../sources/own-files.ts';
import { isForDevelopment } from '../../../common/references.ts';
import { codeOf, isPython } from '../../../../sources/source.ts';
import type { Project } from '../../../recognize/project.ts';
import { procfileLine } from '../../../recognize/procfile.ts';
import { programsIn } from '../../../common/commands/shell-line.ts';
import { withoutPythonManager } from '../../commands/start-command.ts';
import { dataIfValid, valueAt } from '../../../recognize/python/requirements.ts';
import { commandText } from '../../../../lib/text.ts';

const READS_METADATA =
  /\bimportlib[._]metadata\b|\bfrom importlib import [^\n]*\bmetadata\b|\bpkg_resources\b/;
/** Matches a call such as `version("name")`, and captures the package that it asks about. */
const QUERY = /(?:version|metadata|distribution)\(\s*['"]?([\w.-]+)/g;
/** Matches a real setup script. Some applications have a setup.py that prepares their database instead. */
const IS_SETUP_SCRIPT = /^\s*(?:from|import) (?:setuptools|distutils)\b/m;

export interface OwnPackage {
  /** The package's name, or undefined if only its build backend knows it. The same holds for the version. */
  readonly name: string | undefined;
  readonly version: string | undefined;
  /** The scripts that pyproject.toml lists, from their names to `module:function`. */
  readonly scripts: Readonly<Record<string, string>>;
  /**
   * True if the package's metadata may be computed from any file of the project, and not only read from
   * pyproject.toml.
   */
  readonly isDynamic: boolean;
}

/**
 * Returns the project's own package, or undefined if the project's installer (pip, uv or Poetry) would
 * install only its dependencies.
 */
export function ownPackageOf(directory: string): OwnPackage | undefined {
  const file = dataIfValid(directory, 'pyproject.toml');
  const declared = (key: string): unknown =>
    valueAt(file, 'project', key) ?? valueAt(file, 'tool', 'poetry', key);
  const text = (value: unknown): string | undefined => (typeof value === 'string' ? value : undefined);
  const [name, version] = [text(declared('name')), text(declared('version'))];
  const hasSetupScript = IS_SETUP_SCRIPT.test(textIn(directory, 'setup.py'));
  const isDescribed =
    name !== undefined || hasSetupScript || /^\[metadata\]/m.test(textIn(directory, 'setup.cfg'));
  if (!isDescribed || !(hasSetupScript || isInstalledByTool(directory, file))) return undefined;
  const listed = declared('scripts');
  const scripts = Object.entries(isMap(listed) ? listed : {}).flatMap(([script, target]) =>
    typeof target === 'string' ? [[script, target] as const] : [],
  );
  const dynamic = [valueAt(file, 'project', 'dynamic')].flat();
  const isDynamic =
    version === undefined ||
    hasSetupScript ||
    dynamic.some((key) => key === 'entry-points' || (key === 'scripts' && scripts.length === 0)) ||
    valueAt(file, 'tool', 'poetry-dynamic-versioning') !== undefined;
  return { name, version, scripts: Object.fromEntries(scripts), isDynamic };
}

/**
 * Whether the project's tool installs the project itself. Without a build system, uv does not. Poetry does,
 * and so does pip when it is asked to.
 */
function isInstalledByTool(directory: string, file: unknown): boolean {
  const choice = valueAt(file, 'tool', 'uv', 'package') ?? valueAt(file, 'tool', 'poetry', 'package-mode');
  if (typeof choice === 'boolean') return choice;
  const keys = [['build-system'], ['tool', 'poetry'], ['tool', 'setuptools'], ['project', 'scripts']];
  return (
    keys.some((path) => valueAt(file, ...path) !== undefined) ||
    statOf(join(directory, 'poetry.lock')) !== undefined
  );
}

/**
 * Whether the project may lack something if it runs from its directory alone: a script, its modules in `src`,
 * or its metadata.
 */
export function gainsByInstallation(directory: string, { scripts }: OwnPackage): boolean {
  const hasSources = entriesOf(join(directory, 'src')).some(
    ({ name }) => statOf(join(directory, 'src', name, '__init__.py')) !== undefined,
  );
  const hasScripts =
    Object.keys(scripts).length > 0 ||
    ['setup.py', 'setup.cfg'].some((name) => textIn(directory, name).includes('console_scripts'));
  return hasScripts || hasSources || readersOfMetadata(directory).length > 0;
}

/**
 * Whether the project certainly needs its package installed: a command runs one of the package's scripts, or
 * the code asks for the package's metadata. `gainsByInstallation` is the looser test.
 */
export function needsInstallation(
  { directory, tasks, request }: Project,
  { name = '', scripts }: OwnPackage,
): boolean {
  const lines = [
    ...Object.values(tasks.commands),
    procfileLine(directory) ?? '',
    commandText(request.command),
  ];
  const programs = lines.flatMap((line) => programsIn(withoutPythonManager(line)));
  if (programs.some(({ words: [program = ''] }) => Object.hasOwn(scripts, basename(program)))) return true;
  const own = new Set(['__name__', '__package__', name].map(normalizedName));
  return readersOfMetadata(directory).some((file) =>
    [...codeOf(file).matchAll(QUERY)].some(([, asked = '']) => own.has(normalizedName(asked))),
  );
}

function readersOfMetadata(directory: string): readonly string[] {
  return ownFiles(directory)
    .files.filter((file) => isPython(file) && !isForDevelopment(relative(directory, file)))
    .filter((file) => factOf('metadata', file, () => READS_METADATA.test(codeOf(file))));
}

/**
 * Normalizes a package's name (https://packaging.python.org/en/latest/specifications/name-normalization/).
 */
export function normalizedName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.]+/g, '-');
}

function textIn(directory: string, name: string): string {
  const file = join(directory, name);
  return statOf(file)?.isFile() === true ? codeOf(file) : '';
}
