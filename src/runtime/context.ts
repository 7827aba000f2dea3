/** Builds `ctx`, the third argument of a handler. Its public type is `Context` in function.d.ts. */
import type { IncomingMessage } from 'node:http';
import type { Context } from '../../function.d.ts';
import type { StartModule } from './protocol.ts';
import type { SocketUpgrade } from './server/socket-upgrade.ts';

/** @param upgrade undefined unless the request asks for a protocol upgrade */
type ContextFactory = (incoming: IncomingMessage, upgrade: SocketUpgrade | undefined) => Context;

/** Called once per sandbox. The returned function runs for every request. */
export function contextFactory(command: StartModule, waitUntil: Context['waitUntil']): ContextFactory {
  return (incoming, upgrade) => {
    const callId = incoming.headers['x-call-id'];
    const attempt = incoming.headers['x-baton-attempt'];
    return {
      function: command.function,
      sandbox: command.sandbox,
      generation: command.generation,
      waitUntil,
      upgradeWebSocket: upgrade?.upgradeWebSocket ?? refuseUpgrade,
      caller: callerOf(incoming.headers['x-baton-caller']),
      callId: typeof callId === 'string' ? callId : '',
      attempt: attempt === undefined ? undefined : Number(attempt),
    };
  };
}

function callerOf(header: string | string[] | undefined): Context['caller'] {
  if (typeof header !== 'string') return undefined;
  const at = header.indexOf(':');
  const kind = header.slice(0, at) as NonNullable<Context['caller']>['kind'];
  return { kind, name: decodeURIComponent(header.slice(at + 1)) };
}

function refuseUpgrade(): never {
  throw new TypeError('upgradeWebSocket: this request is not a WebSocket upgrade ("Upgrade: websocket")');
}
