/** What the production parser makes of the same bytes, which come in pieces. */
import { HeadParser, ProtocolError } from '../../../src/proxy/common/h1-head.ts';
import { parseRequestHead } from '../../../src/proxy/server/h1-request-head.ts';
import { Upload } from '../../../src/proxy/server/upload.ts';
import type { Message, Reading } from './reference.ts';

const nothing = (): void => undefined;

class Reader {
  readonly messages: Message[] = [];
  readonly #parser = new HeadParser('request');
  #upload: Upload | undefined;

  get isWithin(): boolean {
    return this.#parser.isBegun || this.#upload !== undefined;
  }

  read(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#upload !== undefined) {
        at = this.#upload.read(bytes, at);
        if (this.#upload.isComplete) this.#upload = undefined;
      } else {
        at = this.#parser.read(bytes, at);
        if (this.#parser.isComplete) this.#begin();
      }
    }
  }

  #begin(): void {
    const head = parseRequestHead(this.#parser.take());
    const { method, target, host, keepAlive, headers } = head;
    const message: Message = { facts: [method, target, host, keepAlive], headers, body: '' };
    this.messages.push(message);
    if (!head.isChunked && (head.contentLength ?? 0) === 0) return;
    this.#upload = new Upload(head, nothing, nothing);
    this.#upload.body.start({
      write: (chunk) => {
        message.body += Buffer.from(chunk).toString('latin1');
        return true;
      },
      end: nothing,
      fail: nothing,
    });
  }
}

export function readPieces(pieces: readonly Buffer[]): Reading {
  const reader = new Reader();
  try {
    for (const piece of pieces) reader.read(piece);
    return { messages: reader.messages, end: reader.isWithin ? 'within' : 'between' };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return { messages: reader.messages, end: error.answer.status };
  }
}
