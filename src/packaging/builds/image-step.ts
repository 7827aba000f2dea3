/** Builds a Dockerfile on this machine, and saves the image as an archive. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isOnPath } from '../../os/machine.ts';
import { toolMissing } from '../../sandbox/images/skopeo.ts';
import { invalidPath } from '../files/source.ts';
import type { Project } from '../kinds/project.ts';
import { commandText, type ImageStep, type WorkCopy } from './step.ts';

const BUILDERS = ['docker', 'podman', 'buildah'];
const PROBE_MS = 5_000;

/** @throws BatonError if this machine lacks a builder or skopeo */
export async function imageStep(project: Project, file: string): Promise<ImageStep> {
  const { workers, variables, secrets } = await project.surroundings();
  const { platform } = workers;
  const declared = readFileSync(join(project.directory, file), 'utf8').match(/(?<=^ *ARG +)\w+/gim) ?? [];
  // Without a value, the builder reads the variable.
  const args = [...new Set(declared)].filter(
    (name) => Object.hasOwn(variables, name) && !secrets.includes(name),
  );
  const builder = builderOf(project.shown, file);
  if (!isOnPath('skopeo')) throw toolMissing('skopeo');
  // Buildah's runtime fails where cgroups of both versions are mounted.
  const needsChroot =
    builder !== 'docker' && !process.env['BUILDAH_ISOLATION'] && existsSync('/sys/fs/cgroup/unified');
  const build = [
    ...[builder, 'build', ...(builder === 'buildah' ? ['--layers'] : [])],
    ...[...(needsChroot ? ['--isolation', 'chroot'] : []), '--platform', platform.replace(/^\w+/, 'linux')],
    ...[...args.flatMap((name) => ['--build-arg', name]), '-f', file],
  ];
  return { action: 'image', shown: commandText([...build, '.']), command: build };
}

export async function buildImage({ command }: ImageStep, copy: WorkCopy): Promise<void> {
  const [builder = ''] = command;
  const tag = `localhost/baton-build:${basename(dirname(copy.scratch)).slice(-16)}`;
  const archive = imageArchive(copy.scratch);
  // Docker's other builders keep the result to themselves, and an earlier image would be saved: https://docs.docker.com/build/builders/
  await copy.run([...command, '-t', tag, '.'], { env: { BUILDX_BUILDER: '' } });
  rmSync(archive, { force: true });
  const save =
    builder === 'buildah' ? ['push', tag, `docker-archive:${archive}`] : ['save', '-o', archive, tag];
  await copy.run([builder, ...save]);
}

export function imageArchive(scratch: string): string {
  return join(scratch, 'image.tar');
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
