/** A client of the inspector's protocol. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload, type SourceMapping } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { WebSocket } from 'ws';
import { http, until } from './harness.ts';

interface Script {
  readonly scriptId: string;
  readonly url: string;
  readonly sourceMapURL?: string;
}

export class Debugger {
  pauses = 0;
  readonly #socket: WebSocket;
  readonly #scripts: Script[] = [];
  readonly #replies = new Set<number>();
  #calls = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket.on('message', (data: Buffer) => {
      const { id, method, params } = JSON.parse(String(data)) as {
        id: number;
        method: string;
        params: Script;
      };
      if (method === 'Debugger.scriptParsed') this.#scripts.push(params);
      if (method === 'Debugger.paused') this.pauses++;
      this.#replies.add(id);
    });
  }

  static async attach(address: string): Promise<Debugger> {
    const [target] = JSON.parse((await http(`http://${address}/json/list`)).body) as Record<string, string>[];
    const client = new Debugger(new WebSocket(target?.['webSocketDebuggerUrl'] ?? ''));
    await once(client.#socket, 'open');
    await client.call('Debugger.enable');
    return client;
  }

  get isDetached(): boolean {
    return this.#socket.readyState === WebSocket.CLOSED;
  }

  async call(method: string, params = {}): Promise<void> {
    const id = ++this.#calls;
    this.#socket.send(JSON.stringify({ id, method, params }));
    await until(method, () => this.#replies.has(id));
  }

  /** As an editor does it: in the script of that path, or where a source map names it. Lines count from 0. */
  breakAt(path: string, sourceLine: number): Promise<void> {
    const url = pathToFileURL(path).href;
    if (this.#scripts.some((script) => script.url === url))
      return this.call('Debugger.setBreakpointByUrl', { url, lineNumber: sourceLine });
    const {
      scriptId,
      url: bundle = '',
      sourceMapURL = '',
    } = this.#scripts.find((one) => one.sourceMapURL?.endsWith('.map') && one.url.endsWith('.mjs')) ?? {};
    const text = readFileSync(fileURLToPath(new URL(sourceMapURL, bundle)), 'utf8');
    const map = new SourceMap(JSON.parse(text) as SourceMapPayload);
    const lineNumber = readFileSync(fileURLToPath(bundle), 'utf8')
      .split('\n')
      .findIndex((line, at) => {
        const entry: Partial<SourceMapping> = map.findEntry(at, line.length);
        return entry.originalSource === path && entry.originalLine === sourceLine;
      });
    return this.call('Debugger.setBreakpoint', { location: { scriptId, lineNumber } });
  }
}
