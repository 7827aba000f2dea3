/** The storefront: every path of the domain that no other route matches. */
import type { Handler } from 'baton';

const PAGE = `<!doctype html>
<meta charset="utf-8">
<title>Shop</title>
<h1>Shop</h1>
<output></output>
<script type="module">
  const output = document.querySelector('output');
  for (const { id, name } of await (await fetch('/api/products')).json()) {
    const button = Object.assign(document.createElement('button'), { textContent: 'Order ' + name });
    button.onclick = async () => {
      const response = await fetch('/api/orders', { method: 'POST', body: JSON.stringify({ product: id }) });
      output.textContent = await response.text();
    };
    output.before(button, ' ');
  }
</script>
`;

const web: Handler = (request) =>
  new URL(request.url).pathname === '/'
    ? new Response(PAGE, { headers: { 'content-type': 'text/html; charset=utf-8' } })
    : new Response('no such page\n', { status: 404 });

export default web;
