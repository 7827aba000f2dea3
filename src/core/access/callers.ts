/** The functions that may call an internal function (docs/functions/access.md#internal-functions). */
import type { FunctionName } from '../../lib/ids.ts';
import { splitAddress } from '../model/address.ts';
import type { FunctionSettings } from '../model/settings.ts';
import { reaches } from '../model/token.ts';

/** A function may always call itself. Within a preview, `callers` means the preview's copies too. */
export function admitsCaller(
  { name, settings }: { readonly name: string; readonly settings?: FunctionSettings | undefined },
  caller: string,
): boolean {
  const callers = settings?.callers;
  if (callers === undefined || caller === name) return true;
  const copy = splitAddress(caller as FunctionName);
  const original = copy !== undefined && copy.which === settings?.preview?.name ? copy.name : caller;
  return callers.some((one) =>
    one.endsWith('*') ? reaches({ prefix: one.slice(0, -1) }, caller) : one === caller || one === original,
  );
}
