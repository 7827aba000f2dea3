/** A function that responds with the query's `text`, after `ms` milliseconds. */
import { setTimeout as delay } from 'node:timers/promises';

export default {
  async fetch(request) {
    const { searchParams } = new URL(request.url);
    await delay(Number(searchParams.get('ms')));
    return new Response(searchParams.get('text'));
  },
};
