/**
 * The command of a task, with the variables of its function, and with the function's own programs first on
 * the PATH.
 */
import { existsSync } from 'node:fs';
import { delimiter, dirname, join, resolve } from 'node:path';
import type { Task } from '../../../core/model/task.ts';
import { BatonError } from '../../../lib/errors.ts';
import { INTERPRETER_DIRECTORY, TASK_SETUP_FILE } from '../../../lib/formats.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import { hasImageFile } from '../../images/image-files.ts';
import { ROOTFS } from '../../layers.ts';
import { standInsFor } from './package-managers.ts';
import type { Command, Places } from '../place.ts';
import { environmentOf, programOf } from './program-command.ts';
import { withHeapSizes } from '../memory/heap-sizes.ts';

/** Where packaging puts them, in the order of the PATH of a web process. */
const PROGRAM_DIRECTORIES = [
  'node_modules/.bin',
  '.venv/bin',
  'venv/bin',
  'env/bin',
  `${INTERPRETER_DIRECTORY}/bin`,
];
/** A line that a shell would only split into words. */
const PLAIN_LINE = /^[\w@%+:,./-]+(?: +[\w@%+=:,./-]+)*$/;

/** @throws BatonError `trial-failed` if an image lacks the shell for it */
export function taskCommand(
  request: StartRequest & { readonly task: Task },
  places: Places,
  port: number,
  mergesOutput: boolean,
): Command {
  const command =
    request.spec.runtime === 'image'
      ? inImage(request, places, port)
      : inArtifact(request, places, port, mergesOutput);
  const sized = places.isolates ? withHeapSizes(command, request) : command;
  return { ...sized, isTask: true, env: { ...sized.env, BATON_PROCESS: request.task.name } };
}

function inArtifact(request: StartRequest, places: Places, port: number, mergesOutput: boolean): Command {
  const { artifactDir, spec } = request;
  const cwd = places.directoryOf(artifactDir);
  const env = environmentOf(request, places, {
    PYTHONUNBUFFERED: '1',
    HOST: places.listenHost,
    npm_config_update_notifier: 'false',
  });
  const own = PROGRAM_DIRECTORIES.filter((directory) => existsSync(join(artifactDir, directory)));
  const node =
    spec.runtime === 'javascript' ? [dirname(resolve(cwd, spec.interpreter ?? process.execPath))] : [];
  const standIns = standInsFor(request, places)?.inside;
  // A Go module has its programs in bin.
  const path = [...own.map((at) => join(cwd, at)), standIns, ...node, env['PATH'], join(cwd, 'bin')].filter(
    Boolean,
  );
  const setup = existsSync(join(artifactDir, TASK_SETUP_FILE)) ? `. ./${TASK_SETUP_FILE} && ` : '';
  // Through a shell, a missing program has the usual message and the exit status 127.
  const argv = ['/bin/sh', '-c', `${setup}exec "$@"${mergesOutput ? ' 2>&1' : ''}`, 'baton', ...spec.command];
  return { argv, env: { ...env, PATH: path.join(delimiter), PORT: String(port) }, cwd, hasChannel: false };
}

/** Like the key `command`, it replaces the image's ENTRYPOINT. */
function inImage(request: StartRequest, places: Places, port: number): Command {
  const { command } = programOf(request, places, port);
  const argv = request.spec.command;
  if (hasImageFile(join(request.artifactDir, ROOTFS), '/bin/sh'))
    return { ...command, argv, needsInit: true };
  const [program, flag, line = ''] = argv;
  if (program !== '/bin/sh' || flag !== '-c') return { ...command, argv };
  if (PLAIN_LINE.test(line)) return { ...command, argv: line.split(/ +/) };
  throw new BatonError(
    'trial-failed',
    'the image has no /bin/sh; give a program and its arguments, without quotes or variables',
  );
}
