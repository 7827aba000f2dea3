/**
 * `new Response(body, fetched)` copies headers that describe the fetched body. Whether that is the body, or a
 * function has changed it on its way, only the stream itself tells.
 */
const fetched = new WeakSet<ReadableStream>();

export function isFetched(body: ReadableStream): boolean {
  return fetched.has(body);
}

/** From now on the bodies that functions take from the answers to fetch() are known. */
export function noteFetchedBodies(Response: typeof globalThis.Response): void {
  const property = Object.getOwnPropertyDescriptor(Response.prototype, 'body');
  Object.defineProperty(Response.prototype, 'body', {
    ...property,
    get(this: Response) {
      const body = property?.get?.call(this) as ReadableStream | null;
      if (body !== null && this.url !== '') fetched.add(body);
      return body;
    },
  });
}
