/**
 * Adds the bus version to every payload that is sent, and checks and removes it from what is received
 * (wire/bus-version.ts).
 *
 *   VB1  a payload whose version is neither our own nor next to it is ignored, with one warning per sender;
 *   VB2  a request whose reply is ignored fails when its time is over, as if there had been none.
 */
import { BUS_VERSION } from '../../core/model/capabilities.ts';
import { assert } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { sleep } from '../../lib/waiting.ts';
import type { Bus } from '../../ports/bus.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import { versionOf, withoutVersion, withVersion } from '../../wire/bus-version.ts';
import { senderOf } from '../../wire/subjects.ts';

/** Messages of further senders are ignored without a warning. */
const MAX_WARNINGS = 100;
const OLDER =
  'messages of an older version of baton are ignored: restart that process with the new version (docs/operate/upgrade.md)';
const NEWER =
  'messages of a newer version of baton are ignored: restart this process with the new version (docs/operate/upgrade.md)';

/** @param own another version than that of this build, for tests */
export function versionedBus(
  bus: Bus,
  clock: Pick<Clock, 'after' | 'now'>,
  logger: Pick<Logger, 'warn'>,
  own: number = BUS_VERSION,
): Bus {
  const warnedOf = new Set<string>();
  const warn = (from: string, busVersion: number): void => {
    if (warnedOf.has(from) || warnedOf.size === MAX_WARNINGS) return;
    warnedOf.add(from);
    logger.warn({ from, busVersion, own }, busVersion < own ? OLDER : NEWER);
  };

  const seal = (payload: Uint8Array): Uint8Array => {
    assert(payload.length <= limits.messageBytes, 'the message is over the limit');
    return payload.length === 0 ? payload : withVersion(payload, own);
  };
  /** Checks the version of a message, and returns its payload. Undefined: the message is ignored (VB1). */
  const open = (bytes: Uint8Array, from: () => string): Uint8Array | undefined => {
    if (bytes.length === 0) return bytes;
    const version = versionOf(bytes);
    if (Math.abs(version - own) <= 1) return withoutVersion(bytes);
    warn(from(), version);
    return undefined;
  };

  return {
    publish: (subject, payload, reply) => bus.publish(subject, seal(payload), reply),
    subscribe: (pattern, handler) =>
      bus.subscribe(pattern, ({ subject, payload: bytes, reply }) => {
        const payload = open(bytes, () => senderOf(subject));
        if (payload !== undefined) handler({ subject, payload, reply });
      }),
    async request(subject, payload, timeoutMs, responder) {
      const endMs = clock.now() + timeoutMs;
      const answer = await bus.request(subject, seal(payload), timeoutMs, responder);
      const opened = open(answer.payload, () => `the receiver of ${subject}`);
      if (opened !== undefined) return { ...answer, payload: opened };
      // The reply is ignored, so the request times out as if there had been none (VB2).
      await sleep(clock, endMs - clock.now());
      throw new BatonError('timeout', `no response on ${subject} in ${timeoutMs} ms`);
    },
    flush: () => bus.flush(),
    status: () => bus.status(),
    onStatus: (handler) => bus.onStatus(handler),
    onPeerDisconnect: (handler) => bus.onPeerDisconnect(handler),
    close: () => bus.close(),
  };
}
