/**
 * A server at the switch. Functions report to it the work that no caller sees: calls, ticks, and the beats of
 * a background process.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { Chronicle } from '../histories/chronicle.ts';

const PORT = 9_000;
export const SINK_URL: string = `http://${SWITCH_ADDRESS}:${PORT}`;

export interface Report {
  readonly atMs: number;
  readonly sandbox: string;
}

export class Sink {
  readonly #reports = new Map<string, Report[]>();

  /** A report is `GET /FUNCTION/SUBJECT?SANDBOX`. */
  async listen(chronicle: Chronicle): Promise<void> {
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      const [path = '', sandbox = ''] = (request.url ?? '').split('?');
      const reports = this.#reports.get(path) ?? [];
      reports.push({ sandbox, atMs: chronicle.now() });
      this.#reports.set(path, reports);
      response.end();
    });
    await once(server.listen(PORT, SWITCH_ADDRESS), 'listening');
  }

  hasReportsOf(name: string): boolean {
    return this.#reports.keys().some((path) => path.startsWith(`/${name}/`));
  }

  /** In the order of arrival. */
  of(name: string, subject: string): readonly Report[] {
    return this.#reports.get(`/${name}/${subject}`) ?? [];
  }
}
