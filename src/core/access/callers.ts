/**
 * Decides which addresses are internal, and which functions may call them
 * (docs/functions/access.md#calls-between-functions). Data planes check requests by it (gate.ts), and the
 * leader checks the calls that it makes with an asynchronous call's outcome (settlement.ts).
 *
 * An address is the name under which a request reaches a function, or one of its revisions. An internal
 * address accepts calls from other functions, but not from the public.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { revisionAt, splitAddress } from '../model/functions/address.ts';
import { isInUse, type RoutedFunction } from '../model/function.ts';
import type { FunctionSettings } from '../model/functions/settings.ts';
import { reaches } from '../model/cluster/token.ts';

/**
 * Whether the address is internal. All addresses of a function with `access: internal` are. The address of a
 * revision that has neither traffic nor a tag is internal too, unless `oldRevisions` is `public`.
 * @param address the function's name, or the address of one of its revisions
 */
export function isInternalAt(fn: RoutedFunction, address: FunctionName): boolean {
  if (fn.settings?.access === 'internal') return true;
  if (address === fn.name || fn.settings?.oldRevisions === 'public') return false;
  const id = revisionAt(fn, splitAddress(address)?.which ?? '');
  return id === undefined || !isInUse(fn, { id });
}

/**
 * Whether the function's setting `callers` admits the function named `caller`. A function may always call
 * itself. A preview is a named set of temporary copies of functions. If both functions are copies in the same
 * preview, the name of the caller's original counts too.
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
