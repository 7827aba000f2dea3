/**
 * A preview is a set of temporary copies of functions. They are ordinary functions, named
 * `<function>--<preview>`, with the setting `preview` (docs/internals/adr/0046-previews.md). When one of them
 * calls another function, the call goes to the preview's copy of that, unless `allowCalls` lists the name.
 * Data planes apply this rule (preview-calls.ts).
 */
import type { FunctionName } from '../../../lib/ids.ts';
import { joinAddress, splitAddress } from './address.ts';
import type { Preview } from './settings.ts';

/**
 * Returns the name that a call to `name` reaches from a function of the preview. The result may be longer
 * than a function's name can be.
 */
export function calledName(
  { name: preview, allowCalls }: Omit<Preview, 'expiresMs'>,
  name: FunctionName,
): string {
  const isUnchanged = allowCalls?.includes(name) === true || splitAddress(name)?.which === preview;
  return isUnchanged ? name : joinAddress(name, preview);
}
