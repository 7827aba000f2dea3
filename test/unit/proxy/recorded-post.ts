/** An attempt without a dispatcher, which records its events. */
import type { Ticket } from '../../../src/core/dispatch/ticket.ts';
import type { ConnectionCheck } from '../../../src/core/model/messages/condition.ts';
import type { Send } from '../../../src/core/requests/ended-request.ts';
import { Attempt } from '../../../src/data-plane/invocation/attempt.ts';
import type { InvocationContext, OpenRequest } from '../../../src/data-plane/invocation/context.ts';
import type { Response } from '../../../src/data-plane/invocation/reply.ts';
import type { UpstreamFailure, UpstreamRequest } from '../../../src/ports/upstream.ts';

export class RecordedPost extends Attempt {
  readonly #address: string;
  readonly #events: string[];

  constructor(
    context: Pick<InvocationContext, 'clock' | 'peers'>,
    { address, target, isGrpc }: Pick<UpstreamRequest, 'address' | 'target' | 'isGrpc'>,
    events: string[],
  ) {
    const options = {
      request: { method: 'POST', headers: [['host', 'x']], contentLength: 0, isGrpc },
      target,
      viaPeer: true,
      deadlineMs: Infinity,
      revision: { routing: {} },
      observed: { traced: (headers: unknown) => headers },
    };
    const payload = { context, options, method: 'other', step: () => undefined };
    super(0, { payload } as unknown as Ticket<OpenRequest>, { sentMs: 0 } as Send);
    this.#address = address;
    this.#events = events;
  }

  sendTo(peer: ConnectionCheck): void {
    this.start(peer, { address: this.#address, headTimeoutMs: 60_000, lingerMs: 0 });
  }

  protected override responded({ status, body }: Response): void {
    this.#events.push(`${status}`);
    body.start({
      write: () => this.#events.push('data') > 0,
      end: (trailers) => this.#events.push(trailers?.at(-1)?.[1] ?? 'end'),
      fail: ({ message }) => this.#events.push(message),
    });
  }

  protected override failed(failure: UpstreamFailure, { message }: Error): void {
    this.#events.push(failure, message);
  }

  protected override closed(): void {
    this.#events.push('done');
  }
}
