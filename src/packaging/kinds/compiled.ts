/** Go modules, and directories that hold a compiled program. */
import { basename, join } from 'node:path';
import { goStep } from '../builds/go-step.ts';
import { NO_STEPS } from '../builds/step.ts';
import { entriesOf } from '../files/own-files.ts';
import { pythonRun } from '../python/python.ts';
import { invalidPath } from '../files/source.ts';
import { onlyProgram, procfileLine, shell } from '../programs/start-command.ts';
import { program, type Kind } from './kind.ts';
import type { Project } from './project.ts';

/** Among several commands, one of these is the server. */
const SERVERS = ['server', 'api', 'web', 'app'];

export const executable: Kind = ({ directory }) => {
  const name = onlyProgram(directory);
  if (name === undefined) return undefined;
  return {
    ...{ name: 'program', reason: `${name} is the only executable`, steps: NO_STEPS, start: `./${name}` },
    result: () => program([`./${name}`]),
  };
};

export const goModule: Kind = async (project) => {
  const { directory, request } = project;
  if (!project.has('go.mod') || !project.mayBuild || typeof request.build === 'string') return undefined;
  const line = procfileLine(directory);
  const [named = ''] = line?.split(' ') ?? [];
  if (!project.isBuildAsked && runsAsItIs(project, named)) return undefined;
  const source = mainPackage(project, basename(named));
  if (source === undefined) return undefined;
  const isNamed = /^(?:\.\/)?(?:bin\/)?[\w-]+$/.test(named) && named !== 'go';
  const file = isNamed && named.includes('/') ? named : `bin/${isNamed ? named : 'server'}`;
  const start = isNamed ? `${file}${line?.slice(named.length)}` : file;
  const { platform } = (await project.surroundings()).workers;
  return {
    ...{
      name: 'Go',
      reason: 'there is a go.mod',
      steps: { ...NO_STEPS, build: [goStep(directory, source, file, platform)] },
      start,
    },
    result: (built) => program(isNamed ? shell(built.directory, start) : [`./${file}`]),
  };
};

/** @param named the program of the Procfile; empty: there is none */
function runsAsItIs(project: Project, named: string): boolean {
  if (named !== '') return project.has(named) || /^(?:go|sh|bash|env|node|npm|python3?)$|=/.test(named);
  const { directory } = project;
  return (
    onlyProgram(directory) !== undefined ||
    project.script('start') !== undefined ||
    pythonRun(directory, undefined, () => true) !== undefined
  );
}

/** By the usual layout: https://go.dev/doc/modules/layout. @throws BatonError `invalid-argument` if there are several */
function mainPackage(project: Project, preferred: string): string | undefined {
  if (project.has('main.go')) return '.';
  const hasGo = (path: string): boolean =>
    entriesOf(join(project.directory, path)).some(({ name }) => /(?<!_test)\.go$/.test(name));
  const commands = entriesOf(join(project.directory, 'cmd'))
    .map(({ name }) => name)
    .filter((name) => hasGo(`cmd/${name}`));
  const usual = [preferred, basename(project.directory), ...SERVERS].find((name) => commands.includes(name));
  const chosen = commands.length === 1 ? commands[0] : usual;
  if (chosen !== undefined) return `./cmd/${chosen}`;
  if (commands.length === 0) return ['./cmd', '.'].find(hasGo);
  if (project.has('Dockerfile')) return undefined;
  throw invalidPath(
    `${project.shown}: cmd/ has several programs: ${commands.join(', ')}`,
    `name the server in a Procfile, as in "web: ${commands[0]}"`,
  );
}
