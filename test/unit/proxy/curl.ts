/** A caller that is not Node's: Node's HTTP/2 client hides how a stream has ended. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { onTestFinished } from 'vitest';

export const hasCurl: boolean = String(spawnSync('curl', ['--version']).stdout).includes(' HTTP2 ');

export const PROTOCOLS = { 'HTTP/1.1': '--http1.1', 'HTTP/2': '--http2-prior-knowledge' } as const;

export interface Download {
  /**
   * Resolves when the first bytes of the body have arrived. curl then reads only until its output is full.
   */
  readonly begun: Promise<unknown>;
  /** Reads the rest. */
  finish(): Promise<{ readonly exitCode: number; readonly head: string; readonly body: string }>;
}

export function download(url: string, flags: readonly string[]): Download {
  const output = ['--silent', '--no-buffer', '--include'];
  const curl = spawn('curl', ['--disable', '--noproxy', '*', '--max-time', '60', ...output, ...flags, url]);
  onTestFinished(() => void curl.kill());
  const closed = once(curl, 'close');
  let text = '';
  let isWanted = false;
  const begun = new Promise((resolve) => {
    curl.stdout.setEncoding('latin1').on('data', (piece: string) => {
      text += piece;
      if (!isWanted && /\r\n\r\n./.test(text)) resolve(curl.stdout.pause());
    });
  });
  return {
    begun: Promise.race([begun, closed]),
    async finish() {
      isWanted = true;
      curl.stdout.resume();
      const [exitCode] = (await closed) as [number];
      const [head = '', body = ''] = text.split('\r\n\r\n');
      return { exitCode, head, body };
    },
  };
}
