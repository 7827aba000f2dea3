import { isCallId } from '../../lib/call-id.ts';
import { invalidField } from './invalid.ts';

/** For a filter, where empty means any. @throws BatonError `invalid-argument` */
export function checkedCallId(text: string): string {
  if (text === '' || isCallId(text)) return text;
  throw invalidField('callId', 'not a call id', 'copy the X-Call-Id header of the response');
}
