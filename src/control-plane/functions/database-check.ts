/**
 * Refuses a deployment whose trial or release command has written a SQLite database outside its volumes.
 * Each of its sandboxes would acknowledge rows, and discard them when it stops. The worker decides which
 * files are certain to be such databases (sandbox/process/written-files.ts).
 */
import type { TrialPlan } from '../../core/leader/nodes.ts';
import { isInUse, type FunctionRecord, type SandboxSpec } from '../../core/model/function.ts';
import {
  flagOf,
  isMountedAt,
  mountOf,
  mountsOf,
  writableMounts,
  type VolumeMount,
  type WrittenFile,
} from '../../core/model/volume.ts';
import { BatonError } from '../../lib/errors.ts';

export interface Writes {
  readonly writer: 'trial' | 'release command';
  readonly files: readonly WrittenFile[];
}

/** @param record undefined: the function is new */
export function databaseRefusalOf(
  record: FunctionRecord | undefined,
  { name, spec: { sandbox } }: TrialPlan,
  { writer, files }: Writes,
): BatonError | undefined {
  // The files of a `:temporary` mount are in the overlay too, and are declared as disposable.
  const temporary = mountsOf(sandbox).filter(({ isTemporary }) => isTemporary);
  const paths = files
    .filter(({ path, isChanged }) => isChanged === true && !temporary.some((one) => isMountedAt(path, one)))
    .map(({ path }) => path);
  if (paths.length === 0) return undefined;
  const databases = paths.join(', ');
  const fault = `its ${writer} wrote the SQLite database ${databases} outside a volume, where all rows are lost when a sandbox stops`;
  const serving = record?.revisions.filter((one) => isInUse(record, one)) ?? [];
  const used = serving.flatMap(({ spec }) => writableMounts(spec.sandbox));
  const hasRows = record !== undefined && paths.some((path) => !used.some((one) => isMountedAt(path, one)));
  const first = 'first export its rows through the application, because a new volume does not get them';
  return new BatonError('trial-failed', `${name}: ${hasRows ? `${first}: ` : ''}${fault}`, {
    fields: { databases },
    hint: `nothing was deployed; to keep it, ${stepsToKeep(name, sandbox, paths, used)}; move a disposable database to /tmp`,
  });
}

/** @param used the mounts of the revisions in use, which may have the file's data already */
function stepsToKeep(
  name: string,
  sandbox: SandboxSpec,
  paths: readonly string[],
  used: readonly VolumeMount[],
): string {
  const taken = new Set([...used, ...mountsOf(sandbox)].map((mount) => mount.name));
  const commands: string[] = [];
  const flags = paths.map((path) => {
    const known = used.find((mount) => isMountedAt(path, mount));
    if (known !== undefined) return flagOf({ ...known, id: undefined });
    const stem = `${name.slice(0, 48)}-db`;
    let volume = stem;
    for (let n = 2; taken.has(volume); n++) volume = `${stem}${n}`;
    taken.add(volume);
    commands.push(`baton volume add ${volume} --for ${name}`);
    return flagOf(mountOf(`${volume}:${path}:file`));
  });
  // Volumes rule out both.
  if (sandbox.clone === true) flags.push('--set clone-');
  if ((sandbox.keepPausedMs ?? 0) > 0) flags.push('--set keepPaused-');
  const add = commands.length === 0 ? '' : `run ${commands.join(' && ')} on its host, and `;
  return `${add}deploy with ${[...new Set(flags)].join(' ')} (in YAML, list the mount under volumes)`;
}
