/**
 * The schemas and rules of the function keys for commands that serve no requests. `release` runs once before
 * a new revision, `processes` run in the background, and `web: false` leaves a function with only those. The
 * schemas are part of the scaling keys, and spec.ts checks the rules.
 */
import { z } from 'zod';
import type { FunctionSpec } from '../../../core/model/function.ts';
import type { FunctionSettings } from '../../../core/model/functions/settings.ts';
import { isProcessName } from '../../../lib/ids.ts';
import { limits } from '../../../lib/limits.ts';

export const commandLine: z.ZodString = z
  .string()
  .max(limits.commandWordChars)
  .regex(/^\s*[^\s\0][^\0]*$/, 'write a command, such as python manage.py migrate');

export const processes = z.record(
  z
    .string()
    .regex(/^[A-Za-z][\w-]{0,31}$/, 'name a process with up to 32 letters, digits, "_" and "-"')
    .refine(isProcessName, 'web, release and run are no names for a background process'),
  z.strictObject({
    command: commandLine,
    count: z.int().min(0).max(limits.processCount).default(1),
    graceMs: z.int().min(0).max(3_600_000).optional(),
  }),
) satisfies z.ZodType<FunctionSpec['scaling']['processes']> as z.ZodType<
  NonNullable<FunctionSpec['scaling']['processes']>
>;

type Keys = Pick<FunctionSpec['scaling'], 'release' | 'releaseTimeoutMs' | 'processes' | 'min' | 'initial'> &
  Pick<FunctionSpec['routing'], 'web'> &
  Pick<FunctionSettings, 'triggers'>;

/** Returns the first violated rule between these keys, if there is one. */
export function processProblemOf(keys: { readonly [Key in keyof Keys]: Keys[Key] | undefined }):
  readonly [path: string, message: string, hint: string] | undefined {
  const { release = '', web, min = 0, initial = 0, triggers = [] } = keys;
  const all = Object.values(keys.processes ?? {});
  if (all.length > limits.processes)
    return ['processes', `more than ${limits.processes}`, 'move some to another function'];
  // The size allows for three bytes of UTF-8 per character.
  if (
    all.reduce((sum, { command }) => sum + 3 * command.length, 3 * release.length) > limits.commandLineBytes
  )
    return [
      'processes',
      `more than ${limits.commandLineBytes} bytes`,
      'put the commands into files of the project',
    ];
  if (web !== false) return undefined;
  if (all.length === 0)
    return ['web', 'false, but the function has no processes', 'add processes, or omit web'];
  const [key] =
    Object.entries({ min, initial, triggers: triggers.length }).find(([, value]) => value > 0) ?? [];
  return key === undefined
    ? undefined
    : [key, 'applies to requests, and web is false', 'omit it; a process has its own count'];
}
