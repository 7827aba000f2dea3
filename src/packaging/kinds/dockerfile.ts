/** A Dockerfile is built on this machine, and deployed as a local image. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isOnPath } from '../../os/machine.ts';
import { toolMissing } from '../../sandbox/images/skopeo.ts';
import { commandText, NO_STEPS, type Step } from '../builds/step.ts';
import { invalidPath } from '../files/source.ts';
import type { Kind, Recipe } from './kind.ts';
import type { Project } from './project.ts';

const NAMES = ['Dockerfile', 'Containerfile'];
const BUILDERS = ['docker', 'podman', 'buildah'];
const PROBE_MS = 5_000;

export const askedDockerfile: Kind = (project) => {
  const { dockerfile: asked = false } = project.request;
  if (asked === false) return undefined;
  const file = (asked === true ? NAMES : [asked]).find((name) => project.has(name));
  if (file !== undefined) return recipe(project, file, `${file} is asked for`);
  throw invalidPath(
    `${project.shown}: there is no ${asked === true ? 'Dockerfile' : asked}`,
    'add one, or set the key dockerfile to its path from this directory',
  );
};

export const dockerfile: Kind = (project) => {
  const file = NAMES.find((name) => project.has(name));
  const isOtherBuild = !project.mayBuild || typeof project.request.build === 'string';
  return file === undefined || isOtherBuild ? undefined : recipe(project, file, `there is a ${file}`);
};

async function recipe(project: Project, file: string, reason: string): Promise<Recipe> {
  const { shown, request } = project;
  if (request.build === false || typeof request.build === 'string')
    throw invalidPath(
      `${shown}: ${file} cannot be deployed ${request.build === false ? 'without a build' : 'with a build command'}`,
      'remove that flag or the key build, or deploy a finished image with --image',
    );
  const { workers, variables, secrets } = await project.surroundings();
  const { platform } = workers;
  const declared = readFileSync(join(project.directory, file), 'utf8').match(/(?<=^ *ARG +)\w+/gim) ?? [];
  // Without a value, the builder reads the variable.
  const args = [...new Set(declared)].filter(
    (name) => Object.hasOwn(variables, name) && !secrets.includes(name),
  );
  const builder = builderOf(shown, file);
  if (!isOnPath('skopeo')) throw toolMissing('skopeo');
  // Buildah's runtime fails where cgroups of both versions are mounted.
  const needsChroot =
    builder !== 'docker' && !process.env['BUILDAH_ISOLATION'] && existsSync('/sys/fs/cgroup/unified');
  const build = [
    ...[builder, 'build', ...(builder === 'buildah' ? ['--layers'] : [])],
    ...[...(needsChroot ? ['--isolation', 'chroot'] : []), '--platform', platform.replace(/^\w+/, 'linux')],
    ...[...args.flatMap((name) => ['--build-arg', name]), '-f', file],
  ];
  const step: Step = {
    shown: commandText([...build, '.']),
    async run(copy) {
      const tag = `localhost/baton-build:${basename(dirname(copy.scratch)).slice(-16)}`;
      const archive = join(copy.scratch, 'image.tar');
      // Docker's other builders keep the result to themselves, and an earlier image would be saved: https://docs.docker.com/build/builders/
      await copy.run([...build, '-t', tag, '.'], { env: { BUILDX_BUILDER: '' } });
      rmSync(archive, { force: true });
      const save =
        builder === 'buildah' ? ['push', tag, `docker-archive:${archive}`] : ['save', '-o', archive, tag];
      await copy.run([builder, ...save]);
    },
  };
  return {
    ...{ name: 'Dockerfile', reason, steps: { ...NO_STEPS, build: [step] }, output: 'a local image' },
    start: request.command.length > 0 ? commandText(request.command) : 'the image’s command',
    result: (_built, copy) => ({ kind: 'image', archive: join(copy?.scratch ?? '', 'image.tar') }),
  };
}

/** The first one that is installed. Docker is passed over while its daemon does not answer. */
function builderOf(shown: string, file: string): string {
  const { BATON_BUILDER: chosen = '' } = process.env;
  if (chosen !== '' && !BUILDERS.includes(chosen))
    throw invalidPath(`BATON_BUILDER: ${chosen} is not a builder`, `use one of ${BUILDERS.join(', ')}`);
  if (chosen !== '') return chosen;
  const installed = BUILDERS.filter(isOnPath);
  const answers = (): boolean => spawnSync('docker', ['version'], { timeout: PROBE_MS }).status === 0;
  const builder = installed.find((name) => name !== 'docker' || answers());
  if (builder !== undefined) return builder;
  throw invalidPath(
    `${shown}: its ${file} needs a builder, and ${installed.length > 0 ? 'Docker’s daemon does not answer' : 'none is installed'}`,
    `${installed.length > 0 ? 'start Docker, or install' : 'install Docker,'} Podman or Buildah, as with apt-get install buildah`,
  );
}
