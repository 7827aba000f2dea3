/** The kinds of a leader's events. docs/reference/events.md describes each; a test compares the two. */
export const EVENT_KINDS = [
  'leading',
  'stepped-down',
  'reconciled',
  'registered',
  'deleted',
  'scaled',
  'no-capacity',
  'placed',
  'pulling',
  'start-failed',
  'sandbox-gone',
  'withdrawn',
  'paused',
  'resumed',
  'evicted',
  'swept',
  'owner',
  'worker-joined',
  'worker-silent',
  'worker-dead',
  'draining',
  'drained',
  'data-plane-joined',
  'data-plane-gone',
  'refused',
  'cordon',
  'transferred',
  'secrets-changed',
  'key-rotated',
  'token-created',
  'token-revoked',
  'key-created',
  'key-revoked',
  'backup',
  'call-skipped',
  'trigger-failed',
  'tick-skipped',
  'tick-missed',
  'message-refused',
  'queue-lost',
] as const;

export type EventKind = (typeof EVENT_KINDS)[number];

export function isEventKind(text: string): text is EventKind {
  return (EVENT_KINDS as readonly string[]).includes(text);
}
