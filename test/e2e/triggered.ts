/** A function that reports each of its calls to the test. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';

const HANDLER = `export default { async fetch(request, env) {
  const { pathname: path } = new URL(request.url);
  const call = { function: env.NAME, path, headers: Object.fromEntries(request.headers), body: await request.text() };
  await fetch(env.WITNESS, { method: 'POST', body: JSON.stringify(call) });
  return new Response('done');
} };`;

export interface Witnessed {
  readonly function: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}

export interface Witness {
  /** The arguments of `baton deploy` and `baton dev`. */
  flags(name: string, triggers: readonly object[]): string[];
  callsOf(name: string): Witnessed[];
  /** Calls do not end until the returned function is called. */
  hold(): () => void;
  close(): void;
}

export async function startWitness(directory: string): Promise<Witness> {
  const calls: Witnessed[] = [];
  let released = Promise.resolve();
  const server = createServer((request, response) => {
    void json(request)
      .then((call) => calls.push(call as Witnessed))
      .then(() => released)
      .catch(() => undefined)
      .finally(() => response.end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = join(directory, 'triggered.mjs');
  writeFileSync(file, HANDLER);
  return {
    flags: (name, triggers) => [
      ...[file, '--name', name, '--env', `NAME=${name}`, '--env', `WITNESS=${url}`],
      ...['--set', `triggers=${JSON.stringify(triggers)}`],
    ],
    callsOf: (name) => calls.filter((call) => call.function === name),
    hold() {
      let release = (): void => undefined;
      released = new Promise((resolve) => (release = resolve));
      return release;
    },
    close: () => server.close().closeAllConnections(),
  };
}
