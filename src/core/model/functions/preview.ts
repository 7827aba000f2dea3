/**
 * A preview is a set of ordinary functions, named `<function>--<preview>`, with the setting `preview`
 * (docs/internals/adr/0046-previews.md). Their calls to other functions stay within the preview, unless
 * `allowCalls` lists the name. Data planes apply this rule (preview-calls.ts).
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { joinAddress, splitAddress } from './address.ts';
import type { Preview } from './settings.ts';

/**
 * Returns the name that a call to `name` reaches from a function of the preview. It may be too long for a
 * function.
 */
export function calledName(
  { name: preview, allowCalls }: Omit<Preview, 'expiresMs'>,
  name: FunctionName,
): string {
  const isUnchanged = allowCalls?.includes(name) === true || splitAddress(name)?.which === preview;
  return isUnchanged ? name : joinAddress(name, preview);
}
