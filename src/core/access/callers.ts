/**
 * Decides which addresses are internal, and which functions may call them
 * (docs/functions/access.md#calls-between-functions). Data planes check requests by it (gate.ts), and the
 * leader checks the calls that it makes with an asynchronous call's outcome (settlement.ts).
 */
import type { FunctionName } from '../../lib/ids.ts';
import { revisionAt, splitAddress } from '../model/functions/address.ts';
import { isInUse, type RoutedFunction } from '../model/function.ts';
import type { FunctionSettings } from '../model/functions/settings.ts';
import { reaches } from '../model/cluster/token.ts';

/**
 * Whether the address is internal. By default, that of a revision without traffic or a tag is, even if its
 * function is not.
 * @param address the function's name, or the address of one of its revisions
 */
export function isInternalAt(fn: RoutedFunction, address: FunctionName): boolean {
  if (fn.settings?.access === 'internal') return true;
  if (address === fn.name || fn.settings?.oldRevisions === 'public') return false;
  const id = revisionAt(fn, splitAddress(address)?.which ?? '');
  return id === undefined || !isInUse(fn, { id });
}

/**
 * Whether the setting `callers` admits this function. A function may always call itself. Within a preview, a
 * name in `callers` means the preview's copy too.
 */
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
