/**
 * What runs in an unpacked image, from its configuration
 * (https://github.com/opencontainers/image-spec/blob/main/config.md).
 */
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import type { SandboxSpec } from '../../core/model/function.ts';
import { BatonError } from '../../lib/errors.ts';
import { imageArchitecture } from '../../images/image-name.ts';
import { JAIL_USERS } from '../jail/jail-users.ts';
import { tcpPorts } from '../../images/port-choice.ts';
import { ROOTFS } from '../layers.ts';
import { makeImageDirectory, readImageFile } from './image-files.ts';
import { imageUser, type ImageUser } from './image-user.ts';

/** Beside the image's root. */
const PROGRAM = 'program.json';
/** Missing in images that were unpacked before functions had `args`. */
const ENTRYPOINT = 'entrypoint.json';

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

/**
 * Writes down what the image's configuration says, and makes its volumes and /tmp.
 * @param layout the OCI layout that `directory` was unpacked from
 */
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
  writeFileSync(join(directory, ENTRYPOINT), JSON.stringify(entrypointOf(parsed.config?.Entrypoint)));
}

/** Dockerfiles write ENTRYPOINT [""] to drop that of their base image. */
function entrypointOf(written: z.infer<typeof words>): readonly string[] {
  return written?.join(' ') ? written : [];
}

function programOf(rootfs: string, { config }: z.infer<typeof imageConfig>): ImageProgram {
  const { User, ExposedPorts, Env, Entrypoint, Cmd, WorkingDir, StopSignal } = config ?? {};
  const user = imageUser(rootfs, User ?? '', 'image');
  const env = Env ?? [];
  const lacks = (name: string): boolean => !env.some((variable) => variable.startsWith(`${name}=`));
  return {
    argv: [...entrypointOf(Entrypoint), ...(Cmd ?? [])],
    env: [...(lacks('PATH') ? [PATH] : []), ...(lacks('HOME') ? [`HOME=${user.home}`] : []), ...env],
    workingDirectory: WorkingDir || '/',
    user,
    ports: tcpPorts(ExposedPorts),
    stopSignal: StopSignal || 'SIGTERM',
  };
}

/**
 * @param directory what the image store returned; the image's root is `rootfs` in it
 * @param spec an empty `command` stands for the image's Entrypoint and Cmd; `args` follow the command or the
 *   Entrypoint, instead of the Cmd
 * @throws BatonError `trial-failed` if neither has a command; as {@link imageUser}
 */
export function imageProgram(
  directory: string,
  { command, args = [], user }: Pick<SandboxSpec, 'command' | 'args' | 'user'>,
): ImageProgram {
  const program = JSON.parse(readFileSync(join(directory, PROGRAM), 'utf8')) as ImageProgram;
  const given = [...command, ...args];
  const argv =
    given.length === 0
      ? program.argv
      : [...(namesProgram(command) ? [] : readEntrypoint(directory)), ...given];
  if (argv.length === 0)
    throw new BatonError(
      'trial-failed',
      'the image has neither an Entrypoint nor a Cmd: set a command for the function',
    );
  if (user === undefined) return { ...program, argv };
  const chosen = imageUser(join(directory, ROOTFS), user, 'function');
  const env = program.env.map((one) => (one === `HOME=${program.user.home}` ? `HOME=${chosen.home}` : one));
  return { ...program, argv, env, user: chosen };
}

/** A command that begins with an option does not. */
function namesProgram(command: readonly string[]): boolean {
  return command[0]?.startsWith('-') === false;
}

/**
 * For the error of a failed start: `docker run IMAGE WORDS` keeps the Entrypoint, and people expect the same.
 * Empty: it was kept.
 */
export function replacedEntrypoint(directory: string, command: readonly string[]): string {
  if (!namesProgram(command) || !existsSync(join(directory, ENTRYPOINT))) return '';
  const entrypoint = readEntrypoint(directory);
  if (entrypoint.every((word, i) => word === command[i])) return '';
  const shown = JSON.stringify(entrypoint).slice(0, 200);
  return `; the command replaces the image’s ENTRYPOINT ${shown}: to keep that, pass the words as args (--arg)`;
}

function readEntrypoint(directory: string): readonly string[] {
  const file = join(directory, ENTRYPOINT);
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')) as string[];
  throw new BatonError(
    'unsupported',
    'an earlier version of baton unpacked this image, and did not record its ENTRYPOINT; set the function’s command to the ENTRYPOINT',
  );
}
