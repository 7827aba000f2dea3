// A page to deploy in place of a server that has no switch for maintenance. See README.md.
export default () =>
  new Response('Closed for maintenance.\n', { status: 503, headers: { 'Retry-After': '300' } });
