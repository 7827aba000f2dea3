/** What runs in an unpacked image, from its configuration (https://github.com/opencontainers/image-spec/blob/main/config.md). */
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { BatonError } from '../../lib/errors.ts';
import { imageArchitecture } from './image-name.ts';
import { JAIL_USERS } from '../jail/jail-users.ts';
import { makeImageDirectory, readImageFile } from './image-files.ts';
import { imageUser, type ImageUser } from './image-user.ts';

/** The image's root, in the directory of an unpacked image. */
export const ROOTFS = 'rootfs';
/** Beside it: what this module writes. */
const PROGRAM = 'program.json';

export interface ImageProgram {
  readonly argv: readonly string[];
  /** NAME=VALUE, with a PATH and a HOME. */
  readonly env: readonly string[];
  readonly workingDirectory: string;
  readonly user: ImageUser;
  /** Exposed TCP ports, lowest first. */
  readonly ports: readonly number[];
  /** Ends it in good order. */
  readonly stopSignal: string;
}

const words = z.array(z.string()).nullish();
const imageConfig = z.object({
  architecture: z.string().nullish(),
  config: z
    .object({
      User: z.string().nullish(),
      ExposedPorts: z.record(z.string(), z.unknown()).nullish(),
      Volumes: z.record(z.string(), z.unknown()).nullish(),
      Env: words,
      Entrypoint: words,
      Cmd: words,
      WorkingDir: z.string().nullish(),
      StopSignal: z.string().nullish(),
    })
    .nullish(),
});
const pointer = z.object({ digest: z.string().regex(/^sha256:[0-9a-f]{64}$/) });

/** Docker's, for images that name none. */
const PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Writes down what the image's configuration says, and makes its volumes and /tmp. @param layout the OCI layout that `directory` was unpacked from */
export function recordProgram(directory: string, layout: string): void {
  const read = (path: string): unknown => JSON.parse(readImageFile(layout, path));
  const blob = ({ digest }: z.infer<typeof pointer>): unknown => read(`blobs/${digest.replace(':', '/')}`);
  const [first] = z.object({ manifests: z.tuple([pointer]) }).parse(read('index.json')).manifests;
  const { config } = z.object({ config: pointer }).parse(blob(first));
  const parsed = imageConfig.parse(blob(config));
  const own = imageArchitecture(process.arch);
  if ((parsed.architecture || own) !== own)
    throw new BatonError('unsupported', `the image is for ${parsed.architecture}, and this worker is ${own}`);
  const program = programOf(join(directory, ROOTFS), parsed);
  const { uid, gid } = program.user;
  for (const volume of Object.keys(parsed.config?.Volumes ?? {}))
    makeImageDirectory(join(directory, ROOTFS), volume, JAIL_USERS.first + uid, JAIL_USERS.first + gid);
  const tmp = makeImageDirectory(join(directory, ROOTFS), '/tmp', JAIL_USERS.first, JAIL_USERS.first);
  if (tmp !== undefined) chmodSync(tmp, 0o1777);
  writeFileSync(join(directory, PROGRAM), JSON.stringify(program));
}

function programOf(rootfs: string, { config }: z.infer<typeof imageConfig>): ImageProgram {
  const { User, ExposedPorts, Env, Entrypoint, Cmd, WorkingDir, StopSignal } = config ?? {};
  const user = imageUser(rootfs, User ?? '');
  // Dockerfiles write ENTRYPOINT [""] to drop that of their base image.
  const entrypoint = Entrypoint?.join(' ') ? Entrypoint : [];
  const env = Env ?? [];
  const lacks = (name: string): boolean => !env.some((variable) => variable.startsWith(`${name}=`));
  return {
    argv: [...entrypoint, ...(Cmd ?? [])],
    env: [...(lacks('PATH') ? [PATH] : []), ...(lacks('HOME') ? [`HOME=${user.home}`] : []), ...env],
    workingDirectory: WorkingDir || '/',
    user,
    ports: Object.keys(ExposedPorts ?? {})
      .flatMap((port) => /^(\d{1,5})(?:\/tcp)?$/.exec(port)?.[1] ?? [])
      .map(Number)
      .toSorted((a, b) => a - b),
    stopSignal: StopSignal || 'SIGTERM',
  };
}

/**
 * @param directory what the image store returned; the image's root is `rootfs` in it
 * @param command the function's own argv; empty: the image's Entrypoint and Cmd
 * @throws BatonError `trial-failed` if neither has one
 */
export function imageProgram(directory: string, command: readonly string[]): ImageProgram {
  const program = JSON.parse(readFileSync(join(directory, PROGRAM), 'utf8')) as ImageProgram;
  const argv = command.length > 0 ? command : program.argv;
  if (argv.length === 0)
    throw new BatonError(
      'trial-failed',
      'the image has neither an Entrypoint nor a Cmd: set a command for the function',
    );
  return { ...program, argv };
}
