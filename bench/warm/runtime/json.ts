/** A Hono application that reads a header and a body of JSON, and responds with JSON. */
import { Hono } from 'hono';

const application: Hono = new Hono();
application.post('/*', async (context) =>
  context.json({ order: await context.req.json(), type: context.req.header('content-type') }, 201),
);
export default application;
