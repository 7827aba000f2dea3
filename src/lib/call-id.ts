const CALL_ID = /^[A-Za-z0-9._:-]{1,128}$/;

/** Whether the text is safe to write into logs and headers as the id of a request. */
export function isCallId(text: string): boolean {
  return CALL_ID.test(text);
}
