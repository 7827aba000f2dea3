/**
 * Creates advice about a project that may need a flag. One case is a start command that builds the project at
 * every start. The other is a server for the Model Context Protocol (MCP), whose sessions need affinity: all
 * requests of a session must reach the same sandbox. Packaging attaches the advice to its result, and a
 * deployment prints each piece once (src/cli/warnings/hints.ts).
 */
import { basename, relative } from 'node:path';
import { PYTHON_MANIFESTS } from '../recognize/python/requirements.ts';
import { factOf } from '../common/file-facts.ts';
import { ownFiles } from '../../sources/own-files.ts';
import { isForDevelopment } from '../common/references.ts';
import { headTextOf, isPython, isScript } from '../../sources/source.ts';
import { shellWord } from '../../lib/text.ts';
import { statOf } from '../../sources/paths.ts';
import { callsIn, programsIn, stepsOf } from '../common/commands/shell-line.ts';
import { toolOf } from '../recognize/declared.ts';
import type { ProjectPlan } from '../plan/kinds/kind.ts';
import type { Project } from '../recognize/project.ts';
import { withoutNodeManager } from '../plan/tasks/lines.ts';
import { NODE_MANAGERS } from '../recognize/scripts/names.ts';
import { expandedCalls } from '../recognize/scripts/calls.ts';

const COMPILERS = new Set(['tsc', 'webpack', 'rollup', 'esbuild', 'babel']);
/** The programs for which an argument `build` is a directory, and not a command. */
const FILE_USERS = new Set(['cd', 'cp', 'echo', 'ls', 'mkdir', 'mv', 'node', 'rimraf']);
const MAX_READ_FILES = 50;
const READ_BYTES = 65_536;
const SIGN_OF_MCP =
  /mcp-session-id|@modelcontextprotocol\/(?:sdk\/)?server|\bfastmcp\b|\bmcp\.server\b|\/mcp-go\b|modelcontextprotocol\/go-sdk/i;

/**
 * Returns a warning for a start command of the form `BUILD && SERVER`, with the flags that build only once.
 */
export function buildAtStartHint(project: Project, { output }: ProjectPlan): string | undefined {
  if (output.type !== 'shell' && output.type !== 'start-script') return undefined;
  const line =
    output.line === 'npm start' || output.line === 'npm run start' ? startWithHook(project) : output.line;
  const builds = (part: string): boolean =>
    [...callsIn(part), ...expandedCalls(project, part)].some((call) => {
      const tool = toolOf(call);
      const names = NODE_MANAGERS.has(tool) ? call.words.slice(1) : call.words.slice(1, 2);
      return (
        COMPILERS.has(tool) || (!FILE_USERS.has(tool) && names.some((name) => name.split(':')[0] === 'build'))
      );
    });
  const steps = stepsOf(line);
  const early = steps.slice(0, -1).filter(builds);
  if (early.length === 0) return undefined;
  const fact = `warning: ${early.join(' && ')} will run at every start of a sandbox`;
  // The hint splits the line into a build command and a start command. Both need the parts that only change
  // the directory or set variables.
  const isSetup = (step: string): boolean => programsIn(step).length === 0;
  const build = steps.slice(0, -1).filter((step) => early.includes(step) || isSetup(step));
  const start = withoutNodeManager(project, steps.filter((step) => !early.includes(step)).join(' && '));
  return `${fact}; to build once, add --build-command ${shellWord(build.join(' && '))} -- sh -c ${shellWord(start)}`;
}

/** Returns the commands that `npm start` runs, including the script `prestart`. */
function startWithHook(project: Project): string {
  return ['prestart', 'start'].flatMap((name) => project.script(name) ?? []).join(' && ');
}

/**
 * Returns advice about sessions if the code seems to be an MCP server.
 * @param path a function's directory, or its only file
 */
export function affinityHint(path: string): string | undefined {
  const files = statOf(path)?.isDirectory() === true ? ownFiles(path).files : [path];
  const manifests = new Set([...PYTHON_MANIFESTS, 'package.json', 'go.mod']);
  const isMcp = files
    .filter((file) => isScript(file) || isPython(file) || manifests.has(basename(file)))
    .filter((file) => !isForDevelopment(relative(path, file)))
    .toSorted((one, other) => one.length - other.length)
    .slice(0, MAX_READ_FILES)
    .some((file) => factOf('mcp', file, () => SIGN_OF_MCP.test(headTextOf(file, READ_BYTES))));
  if (!isMcp) return undefined;
  return 'if this MCP server keeps sessions, their requests must reach the same sandbox: --set affinityHeader=Mcp-Session-Id';
}
