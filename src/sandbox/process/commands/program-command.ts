/** What runs a program: a command in the function's files, or a container image. */
import { delimiter, dirname, join, resolve } from 'node:path';
import { BatonError } from '../../../lib/errors.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { StartModule } from '../../../runtime/protocol.ts';
import { imageProgram, replacedEntrypoint } from '../../images/image-program.ts';
import { fullEnvironment, ownEnvironment, withAddress } from './environment.ts';
import { pathWith, standInsFor } from './package-managers.ts';
import type { Command, Places } from '../place.ts';
import { choosePorts } from '../../../images/port-choice.ts';
import { foreignBuild, obstacleTo, type ProgramFile } from './program-file.ts';
import { withForwarding } from './python-command.ts';
import type { OwnStart } from '../javascript/stem-cells.ts';
import { withHeapSizes } from '../memory/heap-sizes.ts';

export interface Program {
  readonly command: Command;
  /** What may have ended it before it listened; empty: nothing is known. */
  readonly suspicion: () => string;
}

/** @throws BatonError `trial-failed` if it cannot run */
export function programOf(request: StartRequest, places: Places, port: number): Program {
  const { command, suspicion } =
    request.spec.runtime === 'image' ? inImage(request, places, port) : inArtifact(request, places, port);
  const sized = places.isolates ? withHeapSizes(command, request) : command;
  return { command: withForwarding(sized, request, places), suspicion };
}

/** The command with which a shim loads a JavaScript function. */
export function moduleOf(request: StartRequest, places: Places, listen: StartModule['listen']): StartModule {
  const { sandbox, name, spec, generation, isLimited, secrets = [] } = request;
  const directory = places.directoryOf(request.artifactDir);
  return {
    kind: 'start',
    module: join(directory, spec.entry),
    directory,
    listen,
    env: {
      ...callerVariable(request),
      ...(spec.interpreter === undefined && pathVariable(places)),
      ...ownEnvironment({ ...request, artifactDir: directory }),
    },
    secretFiles: secrets
      .filter(({ asFile }) => asFile)
      .map(({ key }) => join(places.secretsOf(sandbox), key)),
    isLimited,
    function: name,
    sandbox,
    generation,
  };
}

/**
 * A new process for a JavaScript function. If that has its own Node, its child processes find it first on the
 * PATH.
 * @throws BatonError `trial-failed` if that Node cannot run
 */
export function freshShimOf(request: StartRequest, places: Places): Omit<OwnStart, 'furnish'> {
  const { interpreter } = request.spec;
  const cwd = places.directoryOf(request.artifactDir);
  const env = environmentOf(request, places);
  if (interpreter === undefined) return { env, cwd, node: undefined };
  const obstacle = obstacleTo({ command: [interpreter], directory: request.artifactDir, path: '' });
  if (obstacle !== undefined) throw new BatonError('trial-failed', obstacle);
  const node = resolve(cwd, interpreter);
  return { env: { ...env, PATH: [dirname(node), env['PATH']].filter(Boolean).join(delimiter) }, cwd, node };
}

/** All variables of a new process. */
export function environmentOf(
  request: StartRequest,
  places: Places,
  defaults: Command['env'] = {},
): Command['env'] {
  const inside = { ...request, artifactDir: places.home ?? places.directoryOf(request.artifactDir) };
  return fullEnvironment(inside, {
    ...callerVariable(request),
    ...tmpVariable(places),
    ...pathVariable(places),
    ...defaults,
    ...places.mark,
  });
}

function callerVariable({ callerUrl }: StartRequest): Command['env'] {
  return callerUrl === undefined ? {} : { BATON_URL: callerUrl };
}

function pathVariable({ nodePath }: Places): Command['env'] {
  return nodePath === undefined ? {} : { PATH: nodePath };
}

/** The worker's own TMPDIR does not exist in a jail. */
export function tmpVariable({ isolates }: Places): Command['env'] {
  return isolates ? { TMPDIR: '/tmp' } : {};
}

function inArtifact(request: StartRequest, places: Places, port: number): Program {
  const ports = choosePorts(request.spec, undefined, port);
  const standIns = standInsFor(request, places);
  const env: Command['env'] = {
    // Without this, Python buffers kilobytes of output to a pipe.
    ...environmentOf(request, places, {
      PYTHONUNBUFFERED: '1',
      HOST: places.listenHost,
      ...pathWith(standIns, places),
    }),
    PORT: ports.variable,
  };
  const argv = withAddress(request.spec.command, env);
  const path = [env['PATH'] ?? '', standIns?.outside ?? []].flat().join(delimiter);
  const file: ProgramFile = { command: argv, directory: request.artifactDir, path };
  const obstacle = obstacleTo(file);
  if (obstacle !== undefined) throw new BatonError('trial-failed', obstacle);
  const cwd = places.directoryOf(request.artifactDir);
  return { command: { argv, env, cwd, hasChannel: false, ports }, suspicion: () => foreignBuild(file) };
}

function inImage(request: StartRequest, places: Places, port: number): Program {
  const { command, args = [] } = request.spec;
  const image = imageProgram(request.artifactDir, request.spec);
  const ports = choosePorts(request.spec, image, port);
  // Not for every image: to some, HOST is their public name.
  const usesHost = [...command, ...args].some((word) => /\$\{?HOST\b/.test(word));
  const own = Object.fromEntries(
    image.env.map((variable) => [variable.replace(/=.*/s, ''), variable.replace(/^[^=]*=/, '')]),
  );
  const env: Command['env'] = {
    ...callerVariable(request),
    ...(usesHost && { HOST: places.listenHost }),
    ...own,
    ...ownEnvironment({ ...request, artifactDir: own['HOME'] ?? '/' }),
    ...places.mark,
    PORT: ports.variable,
  };
  const argv = withAddress(image.argv, env);
  return {
    command: { argv, env, cwd: image.workingDirectory, hasChannel: false, image, ports },
    suspicion: () => replacedEntrypoint(request.artifactDir, command),
  };
}
