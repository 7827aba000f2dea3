/** Warns of data in files that no volume keeps, with the commands that keep it. The signs are guesses, so no setting changes. */
import { basename, dirname } from 'node:path';
import { isReservedPath, isWithin, mountOf } from '../config/volumes.ts';
import { commandText } from '../packaging/builds/step.ts';
import { listed } from '../packaging/files/file-choice.ts';
import { databaseInVariable, type SignOfState } from '../packaging/files/state-in-files.ts';

const MAX_VOLUMES = 4;

export interface Deployment {
  readonly name: string;
  readonly document: Readonly<Record<string, unknown>>;
  /** The same command with further flags. Undefined: a file has the keys, so a flag would last for one deployment. */
  readonly again: ((flags: string) => string) | undefined;
}

type Place = SignOfState & { readonly path: string };

const isMountable = (sign: SignOfState): sign is Place =>
  sign.path !== undefined && !isReservedPath(sign.path) && !/^\.\.?(?:\/|$)|[$:]/.test(sign.path);

/** A jail's root is read-only, so a file outside /tmp needs its directory. */
function placeOf(sign: Place): Place {
  const needsDirectory = sign.isFile === true && /^\/(?!tmp\/|app\/)[^/]+\//.test(sign.path);
  return needsDirectory ? { ...sign, path: dirname(sign.path), isFile: false } : sign;
}

/** The signs that the function's volumes do not cover. */
export function unkeptSigns(
  ofCode: readonly SignOfState[],
  { volumes = [], env = {} }: Deployment['document'],
): SignOfState[] {
  const mounted = [volumes].flat().map((text) => mountOf(String(text)).path);
  const values = Object.values(env as object).map(String);
  return [...ofCode, ...values.flatMap(databaseInVariable)].filter((sign) =>
    isMountable(sign) ? !mounted.some((path) => isWithin(sign.path, path)) : mounted.length === 0,
  );
}

/** @returns lines */
export function stateWarning(signs: readonly SignOfState[], { name, document, again }: Deployment): string[] {
  const all = signs
    .filter(isMountable)
    .map(placeOf)
    .sort((a, b) => a.path.length - b.path.length);
  const found = all
    .filter((one) => one === all.find(({ path }) => isWithin(one.path, path)))
    .slice(0, MAX_VOLUMES);
  const places: Place[] = found.length > 0 ? found : [{ text: '', path: 'DIRECTORY' }];
  const taken = new Set(
    [document['volumes'] ?? []]
      .flat()
      .filter((text) => typeof text === 'string')
      .map((text) => mountOf(text).name),
  );
  const mounts = places.map(({ path, isFile }) => {
    const word = isFile === true ? 'db' : (/[a-z][a-z\d]{0,11}/.exec(basename(path))?.[0] ?? 'data');
    const stem = `${name.slice(0, 48)}-${word}`;
    let volume = stem;
    for (let n = 2; taken.has(volume); n++) volume = `${stem}${n}`;
    taken.add(volume);
    return `${volume}:${path}${isFile === true ? ':file' : ''}`;
  });
  const variables = places
    .flatMap((place) => place.variables ?? [])
    .filter((pair) => !Object.hasOwn(document['env'] ?? {}, pair.replace(/=.*/, '')));
  const flags = [
    ...mounts.map((text) => commandText(['--volume', text])),
    ...variables.map((pair) => commandText(['--env', pair])),
  ];
  const keys = `volumes: [${mounts.join(', ')}]${variables.length === 0 ? '' : `, and to env ${variables.join(' ')}`}`;
  const texts = [...new Set(signs.map(({ text }) => text))];
  return [
    `warning: it seems to keep state in files (${listed(texts)}); each sandbox has its own copy, which is lost when it stops, also when idle; to keep the data on one host:`,
    ...mounts.map((text) => `  baton volume add ${mountOf(text).name} --for ${name}`),
    `  ${again?.(flags.join(' ')) ?? `add to the function in its YAML file, and deploy again: ${keys}`}`,
    `  Run volume add on that host. ${found.length > 0 ? 'Check that the program writes to these paths' : 'Replace DIRECTORY by the one with the data, or by FILE:file'}. Add --stop-first if it allows only one instance (docs/functions/volumes.md).`,
  ];
}
