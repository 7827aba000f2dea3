/**
 * The classes of the responses that the runtime creates and sends. A function may replace the globals with
 * polyfills.
 */
export type WebClasses = Pick<typeof globalThis, 'Headers' | 'Request' | 'Response'>;

let chosen: WebClasses | undefined;

/** Call this before the function loads. */
export function useClasses({ Headers, Request, Response }: WebClasses): void {
  chosen = { Headers, Request, Response };
}

export function webClasses(): WebClasses {
  return chosen ?? globalThis;
}
