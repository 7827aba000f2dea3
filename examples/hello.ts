/** A web-standard handler in TypeScript: `baton deploy examples/hello.ts`. */
import type { Handler } from 'baton';

const hello: Handler = {
  async fetch(request, env, ctx) {
    const name = new URL(request.url).searchParams.get('name') ?? 'world';
    const said = request.method === 'POST' ? await request.text() : '';
    return Response.json({
      message: `${env['GREETING'] ?? 'hello'}, ${name}`,
      ...(said === '' ? {} : { said }),
      sandbox: ctx.sandbox,
    });
  },
};

export default hello;
