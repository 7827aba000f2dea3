/**
 * Keeps the calls of a preview's functions inside that preview (docs/functions/ci.md#previews). A preview is
 * a temporary copy of functions under other names. reception.ts asks here before it looks up the called
 * function.
 *
 *   PV1  A call to a function, by its name, a route or a revision's address, goes to the function of that
 *        name in the preview.
 *   PV2  The call never falls back to another function, unless `allowCalls` lists that one.
 */
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import { joinAddress, splitAddress } from '../../core/model/functions/address.ts';
import { calledName } from '../../core/model/functions/preview.ts';
import type { Preview } from '../../core/model/functions/settings.ts';
import { isLabel, type FunctionName } from '../../lib/ids.ts';

type Functions = Pick<SpecReplica, 'find' | 'functionAt'>;

export interface PreviewCall {
  /** The address to call instead. It is undefined if no function of the preview can have that address. */
  readonly address: FunctionName | undefined;
  /** The error message for the caller, in case the preview has no such function. */
  readonly notFound: string;
}

/**
 * Returns where a call goes instead, or undefined if it goes where it was sent.
 * @param caller the calling function, as a valid voucher names it
 */
export function previewCall(
  functions: Functions,
  caller: FunctionName | undefined,
  address: FunctionName,
): PreviewCall | undefined {
  if (caller === undefined) return undefined;
  const preview = previewOf(functions, caller, address);
  if (preview === undefined) return undefined;
  const fn = functions.functionAt(address);
  const name = fn?.name ?? address;
  if (fn?.settings?.preview?.name === preview.name || preview.allowCalls?.includes(name) === true)
    return undefined;
  const own = calledName(preview, name) as FunctionName;
  // In the preview, the function is named `own`. If there is no such function, that same address may name a
  // tag (an alias of a revision) of the original function, which the call must not reach (PV2).
  const found = functions.functionAt(own);
  const isPossible = isLabel(own) && (found === undefined || found.settings?.preview?.name === preview.name);
  return {
    address: isPossible ? own : undefined,
    notFound: `preview ${preview.name} has no function ${name}; deploy it there, or deploy the caller with --allow-call ${name}`,
  };
}

/**
 * Returns the preview that the caller belongs to, if any. A function is not in the table while its first
 * deployment starts a sandbox as a trial, and while its last sandboxes stop. The preview is then inferred
 * from the caller's name, which consists of the original function's name and the preview's.
 */
function previewOf(
  functions: Functions,
  caller: FunctionName,
  called: FunctionName,
): Omit<Preview, 'expiresMs'> | undefined {
  const address = splitAddress(caller);
  if (address === undefined) return undefined;
  const known = functions.find(caller);
  if (known !== undefined) return known.settings?.preview;
  const sibling = functions.find(joinAddress(called, address.which) as FunctionName);
  const isPreview = functions.find(address.name) !== undefined || sibling?.settings?.preview !== undefined;
  return isPreview ? { name: address.which } : undefined;
}
