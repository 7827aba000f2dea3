/** Decides whether a Python project runs with this machine's packages, and so needs no installation. */
import { spawnSync } from 'node:child_process';
import { basename, relative } from 'node:path';
import { isOnPath } from '../../os/machine.ts';
import type { Project } from '../kinds/project.ts';
import { ownFiles } from '../files/own-files.ts';
import { isForDevelopment, isPython } from '../files/references.ts';
import { namesOf, type Requirements } from './python-requirements.ts';

/** Prints the missing packages, and whether an import is missing. A file that this Python cannot parse counts as such. */
const PROBE = `import ast, json, sys
from importlib.metadata import distributions
from importlib.util import find_spec
sys.path.insert(0, sys.argv[1])
packages, files, own = json.load(sys.stdin.buffer)
def lacks_import(file):
    try:
        with open(file, "rb") as source:
            nodes = list(ast.walk(ast.parse(source.read())))
    except (OSError, SyntaxError, ValueError, RecursionError):
        return True
    names = [one.name for node in nodes if isinstance(node, ast.Import) for one in node.names]
    names += [node.module for node in nodes if isinstance(node, ast.ImportFrom) and node.level == 0]
    return not all(map(find_spec, {name.split(".")[0] for name in names}.difference(own, ["__main__"])))
print(json.dumps([[one for one in packages if not any(distributions(name=one))], any(map(lacks_import, files))]))`;

/**
 * A listed package that is missing does not count if neither the code nor the command names it, such as a test runner.
 * @param line the start command, without a server that has a fallback
 */
export function runsOnHost(project: Project, requirements: Requirements, line: string): boolean {
  const { directory } = project;
  const listed = requirements.lines.filter((one) => !one.includes(';'));
  const { status, stdout } = spawnSync('python3', ['-c', PROBE, directory], {
    // In the project, a version manager would follow .python-version.
    cwd: '/',
    input: JSON.stringify([namesOf({ ...requirements, lines: listed }), ...ownCode(directory)]),
    encoding: 'utf8',
  });
  if (status !== 0) return false;
  const [packages, lacksImport] = JSON.parse(stdout) as [readonly string[], boolean];
  if (lacksImport) return packages.length === 0 && !listed.some((one) => /^(?:-e|\.|[\w+]+:)/.test(one));
  const words = new Set([/\W+/, /\s+/].flatMap((between) => line.toLowerCase().split(between)));
  const program = line.split(/\s+/).find((word) => !word.includes('=')) ?? '';
  // A shell script may start any of them, and Django imports packages by their names in its settings.
  const isOpaque =
    /\.sh\b/.test(line) || (/^[\w-]+$/.test(program) && !program.startsWith('python') && !isOnPath(program));
  const isUsed = (name: string): boolean =>
    isOpaque || words.has(name) || (project.has('manage.py') && name !== 'gunicorn');
  return !packages.some(isUsed);
}

/** The project's Python files without its tests, and the names by which its own modules may be imported. */
function ownCode(directory: string): readonly [files: readonly string[], names: readonly string[]] {
  const { files, directories } = ownFiles(directory);
  const code = files.filter(isPython);
  const packages = directories.filter((path) => code.some((file) => file.startsWith(`${path}/`)));
  const names = [...code, ...packages.slice(1)].map((path) => basename(path, '.py'));
  const isRun = (file: string): boolean =>
    !isForDevelopment(relative(directory, file)) && !/\/(?:conftest|setup|tests)\.py$/.test(file);
  return [code.filter(isRun), names];
}
