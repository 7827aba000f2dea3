/**
 * Divides the time of an ended request into stages, for its record and its spans. The stages are its
 * admission, its waits in the queue or for a cold start, each send to a sandbox, and the response. A request
 * that was forwarded to its revision's owner, another data plane, includes the stages that the owner has
 * reported.
 */
import { limits } from '../../lib/limits.ts';
import type { ColdStart } from '../model/messages/timing.ts';
import { stagesOf, totalOf } from '../timing/cold-start.ts';
import type { EndedRequest, OwnerReport, Send, Stage } from './ended-request.ts';

type Times = Pick<EndedRequest, 'arrivedMs' | 'queuedMs' | 'sends' | 'headMs' | 'endMs'>;

/** Returns the stages, whose durations add up to the time from the arrival to the end. */
export function requestStages({ arrivedMs, queuedMs, sends, headMs, endMs }: Times): Stage[] {
  const stages: Stage[] = [{ name: 'admission', durationMs: (queuedMs ?? headMs) - arrivedMs }];
  let atMs = queuedMs ?? headMs;
  for (const send of sends) {
    const untilMs = Math.min(send.failure?.atMs ?? headMs, headMs);
    stages.push(...waitStages(send.sentMs - atMs, send.coldStart), ...sendStages(send, untilMs));
    atMs = untilMs;
  }
  if (atMs < headMs) stages.push({ name: 'queue', durationMs: headMs - atMs });
  if (headMs < endMs) stages.push({ name: 'response', durationMs: endMs - headMs });
  return stages.length > limits.requestStages ? shortened(stages) : stages;
}

/**
 * Merges the earliest stages after the admission into one, so that a request with very many sends stays
 * within the limit.
 */
function shortened(stages: Stage[]): Stage[] {
  const removed = stages.splice(1, stages.length - limits.requestStages + 1);
  const durationMs = removed.reduce((sum, stage) => sum + stage.durationMs, 0);
  return stages.toSpliced(1, 0, { name: 'retries', durationMs });
}

/**
 * Returns the stages of one wait for a sandbox. The stages of a cold start are measured from the request's
 * first arrival in the queue. After a retry, their beginning lies before this wait, and is cut off.
 */
function waitStages(waitMs: number, coldStart: ColdStart | undefined): Stage[] {
  if (coldStart === undefined) return [{ name: 'queue', durationMs: waitMs }];
  let earlierMs = totalOf(coldStart) / 1_000 - waitMs;
  return stagesOf(coldStart).map(([name, micros]) => {
    const cutMs = Math.min(earlierMs, micros / 1_000);
    earlierMs -= cutMs;
    return { name, durationMs: micros / 1_000 - cutMs };
  });
}

/**
 * Returns the stages of one send: the time in the sandbox, or the forwarding followed by the owner's stages.
 */
function sendStages({ sentMs, sandbox, spanId, failure, report }: Send, untilMs: number): Stage[] {
  const durationMs = untilMs - sentMs;
  if (sandbox !== undefined)
    return [{ name: 'function', durationMs, sandbox, spanId, failure: failure?.why }];
  const remote = report?.stages ?? [];
  const remoteMs = remote.reduce((sum, stage) => sum + stage.durationMs, 0);
  const stages = [
    { name: 'forward', durationMs: Math.max(0, durationMs - remoteMs), failure: failure?.why },
    ...remote,
  ];
  if (spanId === undefined) return stages;
  // The owner passes the same parent span to each sandbox that it tries. Only one stage can have that id, so
  // the last such attempt gets it.
  const parent = Math.max(
    0,
    stages.findLastIndex(({ name }) => name === 'function'),
  );
  return stages.map((stage, at) => (at === parent ? { spanId, ...stage } : stage));
}

/** Returns the last sandbox that was tried, and the number of sends beyond the first, in both data planes. */
export function deliveryOf(sends: readonly Send[]): Pick<OwnerReport, 'sandbox' | 'retries'> {
  let sandbox = '';
  let retries = Math.max(0, sends.length - 1);
  for (const send of sends) {
    sandbox = send.sandbox ?? (send.report?.sandbox || sandbox);
    retries += send.report?.retries ?? 0;
  }
  return { sandbox, retries };
}
