/**
 * Validates the call id by which the API's calls for logs and requests filter. It is the `X-Call-Id` header
 * of a function's response.
 */
import { isCallId } from '../../lib/call-id.ts';
import { invalidField } from './invalid.ts';

/**
 * Returns the id. An empty text is valid, and matches any call.
 * @throws BatonError `invalid-argument`
 */
export function checkedCallId(text: string): string {
  if (text === '' || isCallId(text)) return text;
  throw invalidField('callId', 'not a call id', 'copy the X-Call-Id header of the response');
}
