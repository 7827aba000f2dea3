/**
 * Reads a request body of unknown length into memory before the request is queued, so that it gets a
 * `Content-Length`. WSGI applications read no more than that header announces (PEP 3333). reception.ts does
 * this for functions with `bufferBodyMiB`. One budget bounds the memory of all such bodies.
 *
 *   BR1  A body above the function's limit is passed on whole, without a length. One that finds no room in
 *        the budget is rejected.
 *   BR2  Each block returns to the budget once: when it is passed on, or when the request ends.
 */
import type { RevisionId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { ByteSink, ByteSource, Trailers } from '../../ports/byte-stream.ts';
import type { Gone, HeaderList, InboundRequest } from '../../ports/http-front.ts';

/** Chunks are copied into blocks of this size, because a small chunk may keep a whole read buffer alive. */
const BLOCK_BYTES = 16_384;
/**
 * A body of up to this size is buffered even if others have used up the budget. The data plane's HTTP server
 * reads this many bytes of every request's body in advance anyway.
 */
const SMALL_BODY_BYTES = 65_536;

/** The memory that the buffered bodies of a data plane use, in total and by revision. */
export class BufferBudget {
  usedBytes = 0;
  readonly #byRevision = new Map<RevisionId, number>();

  /** @param bytes is negative when memory is returned */
  add(revision: RevisionId, bytes: number): void {
    this.usedBytes += bytes;
    const share = (this.#byRevision.get(revision) ?? 0) + bytes;
    if (share === 0) this.#byRevision.delete(revision);
    else this.#byRevision.set(revision, share);
  }

  isExceeded(revision: RevisionId): boolean {
    const share = this.#byRevision.get(revision) ?? 0;
    return this.usedBytes > limits.bufferedBodiesBytes || share > limits.bufferedRevisionBytes;
  }
}

/**
 * The way in which buffering has ended. A body that is too large is passed on whole, and one without room in
 * the budget is rejected (BR1).
 */
export type Filled = 'complete' | 'too-large' | 'no-room';

type OnGone = (how: Gone) => void;

/** Whether the request has a body of unknown length that is not a stream of messages. */
export function lacksLength(
  request: InboundRequest,
): request is InboundRequest & { readonly body: ByteSource } {
  const { body, contentLength, upgrade, isGrpc } = request;
  const isPlain = upgrade === undefined && isGrpc !== true && !(request instanceof BufferedRequest);
  return body !== undefined && contentLength === undefined && isPlain;
}

/** A request whose body is a `BufferedBody`. It frees that body's memory when the request ends. */
export class BufferedRequest implements InboundRequest {
  readonly method: string;
  readonly target: string;
  readonly host: string;
  readonly headers: HeaderList;
  readonly remoteAddress: string;
  readonly isEncrypted: boolean;
  readonly body: BufferedBody;
  readonly #request: InboundRequest;

  constructor(request: InboundRequest, body: BufferedBody) {
    this.method = request.method;
    this.target = request.target;
    this.host = request.host;
    this.headers = request.headers;
    this.remoteAddress = request.remoteAddress;
    this.isEncrypted = request.isEncrypted;
    this.body = body;
    this.#request = request;
  }

  get contentLength(): number | undefined {
    return this.body.length;
  }

  onGone(handler: OnGone): void {
    this.#request.onGone((how) => {
      this.body.release();
      handler(how);
    });
  }

  inform(status: number, headers: HeaderList): void {
    this.#request.inform?.(status, headers);
  }

  respond(status: number, headers: HeaderList, body: ByteSource | Uint8Array | undefined): void {
    if (!this.body.isStarted) this.body.release();
    this.#request.respond(status, headers, body);
  }

  abort(): void {
    this.#request.abort();
  }
}

/** A body that is first read into memory (`fill`), and then passed on from there (`start`). */
export class BufferedBody implements ByteSource {
  /** The body's length, which is undefined while it is incomplete, or if it is too large. */
  length: number | undefined = undefined;
  readonly #source: ByteSource;
  readonly #budget: BufferBudget;
  readonly #revision: RevisionId;
  #blocks: Uint8Array[] = [];
  #bytes = 0;
  #sink: ByteSink | undefined = undefined;
  #phase: 'filling' | 'holding' | 'passing' | 'over' = 'filling';
  /** Passes the end of the source on, if it came before all blocks were passed on. */
  #finish: ((sink: ByteSink) => void) | undefined = undefined;

  constructor(source: ByteSource, budget: BufferBudget, revision: RevisionId) {
    this.#source = source;
    this.#budget = budget;
    this.#revision = revision;
  }

  get isStarted(): boolean {
    return this.#sink !== undefined;
  }

  /**
   * Reads the body until it ends, exceeds `mostBytes` or finds no room.
   * @param onFilled is not called if the caller is gone before that
   */
  fill(mostBytes: number, onFilled: (how: Filled) => void): void {
    const hold = (how: Filled): void => {
      this.#phase = 'holding';
      onFilled(how);
    };
    this.#source.start({
      write: (chunk) => {
        if (this.#phase !== 'filling') return this.#sink?.write(chunk) ?? false;
        this.#keep(chunk);
        if (this.#bytes > mostBytes) hold('too-large');
        else if (this.#bytes > SMALL_BODY_BYTES && this.#budget.isExceeded(this.#revision)) hold('no-room');
        else return true;
        return false;
      },
      end: (trailers?: Trailers) => {
        this.#onEnd((sink) => sink.end(trailers));
        if (this.#phase !== 'filling') return;
        this.length = this.#bytes;
        hold('complete');
      },
      fail: (error) => this.#onEnd((sink) => sink.fail(error)),
    });
  }

  #keep(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      const offset = this.#bytes % BLOCK_BYTES;
      if (offset === 0) {
        this.#blocks.push(new Uint8Array(BLOCK_BYTES));
        this.#budget.add(this.#revision, BLOCK_BYTES);
      }
      const part = chunk.subarray(at, at + BLOCK_BYTES - offset);
      this.#blocks.at(-1)?.set(part, offset);
      at += part.length;
      this.#bytes += part.length;
    }
  }

  #onEnd(finish: (sink: ByteSink) => void): void {
    if (this.#phase === 'passing' && this.#sink !== undefined) finish(this.#sink);
    else this.#finish = finish;
  }

  start(sink: ByteSink): void {
    this.#sink = sink;
    this.resume();
  }

  resume(): void {
    const sink = this.#sink;
    if (sink === undefined) return;
    for (let block = this.#blocks.shift(); block !== undefined; block = this.#blocks.shift()) {
      this.#budget.add(this.#revision, -BLOCK_BYTES);
      const part = block.subarray(0, Math.min(BLOCK_BYTES, this.#bytes));
      this.#bytes -= part.length;
      if (!sink.write(part)) return;
    }
    if (this.#phase === 'over') return;
    this.#phase = this.#finish === undefined ? 'passing' : 'over';
    if (this.#finish === undefined) this.#source.resume();
    else this.#finish(sink);
  }

  cancel(): void {
    this.release();
    this.#source.cancel();
  }

  /** Returns the remaining blocks to the budget when the request ends (BR2). */
  release(): void {
    this.#phase = 'over';
    this.#budget.add(this.#revision, -this.#blocks.length * BLOCK_BYTES);
    this.#blocks = [];
  }
}
