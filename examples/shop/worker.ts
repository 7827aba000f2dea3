/** The internal worker. Other functions and its nightly schedule call it; outsiders get 404. */
import type { Handler } from 'baton';
import type { Product } from './database.ts';

const LOW_STOCK = 10;

const worker: Handler = async (request, env, ctx) => {
  switch (new URL(request.url).pathname) {
    case '/invoice': {
      const { name, cents } = (await request.json()) as Product;
      return Response.json({ invoice: `${name}: ${(cents / 100).toFixed(2)} EUR`, via: ctx.caller?.name });
    }
    case '/ship': {
      // A call can run twice. A real warehouse must ignore an order that it has shipped already.
      const { order } = (await request.json()) as { order: unknown };
      return Response.json({ shipped: order });
    }
    case '/nightly': {
      const response = await fetch(`${env['BATON_URL']}/function/shop-api/products`);
      if (!response.ok) return new Response(await response.text(), { status: 502 });
      const products = (await response.json()) as Product[];
      const reorder = products.filter(({ stock }) => stock < LOW_STOCK).map(({ id }) => id);
      console.log(`reorder: ${reorder.join(', ')}`);
      return Response.json({ reorder });
    }
    default:
      return new Response('no such job\n', { status: 404 });
  }
};

export default worker;
