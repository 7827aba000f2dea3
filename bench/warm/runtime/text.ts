/** The smallest handler. */
const handler = { fetch: (): Response => new Response('hello') };
export default handler as { readonly fetch: () => Response };
