/** Finds or creates the durable consumer of a trigger, and reads its position. */
import type { ConsumerConfig, ConsumerInfo, JetStreamManager, StreamInfo } from '@nats-io/jetstream';
import {
  subjectsOverlap,
  type SourceStream,
  type StreamPosition,
  type StreamStart,
} from '../../core/triggers/position.ts';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { SourceConsumer, SourceReader } from '../../ports/message-sources.ts';
import { codeOf, CODES } from './connection.ts';
import { NS_PER_MS } from './pulling.ts';

/** The messages that a killed leader held arrive again after this time. */
const ACK_WAIT_MS = 5_000;
const TEMPORARY_MS = 60_000;
const SHOWN_SUBJECTS = 5;

/** @param isTemporary the server deletes it soon after its last use */
export async function ensureConsumer(
  manager: JetStreamManager,
  { stream, name, subject }: SourceConsumer,
  reader: SourceReader,
  isTemporary: boolean,
): Promise<ConsumerInfo> {
  const { consumers } = manager;
  const info = await consumers.info(stream, name).catch(async (error: unknown) => {
    if (codeOf(error) !== CODES.consumerNotFound) throw error;
    return consumers.add(stream, {
      durable_name: name,
      ack_policy: 'explicit',
      ...policyOf(await reader.startIn(await stateOf(manager, stream))),
      ack_wait: ACK_WAIT_MS * NS_PER_MS,
      max_ack_pending: limits.sourceMessages,
      ...(subject !== undefined && { filter_subject: subject }),
      ...(isTemporary && { inactive_threshold: TEMPORARY_MS * NS_PER_MS }),
    });
  });
  if ((info.config.filter_subject ?? '>') === (subject ?? '>')) return info;
  // The consumer keeps its position. The client makes an invalid request of an empty filter.
  return consumers.update(stream, name, { filter_subject: subject ?? '>' });
}

function policyOf(start: StreamStart): Pick<ConsumerConfig, 'deliver_policy' | 'opt_start_seq'> {
  if (typeof start === 'number') return { deliver_policy: 'by_start_sequence', opt_start_seq: start };
  return { deliver_policy: start === 'new' ? 'new' : 'all' };
}

/** @throws Error if a consumer with nothing to deliver would not get the stream's next messages either */
export async function demandDelivery(
  manager: JetStreamManager,
  { stream, subject }: SourceConsumer,
  info: ConsumerInfo,
): Promise<void> {
  if (info.num_pending > 0) return;
  const { subjects, lastSeq = Infinity } = (await stateOf(manager, stream).catch(() => undefined)) ?? {};
  // After a power failure, older servers keep such a consumer
  // (https://github.com/nats-io/nats-server/issues/5412).
  if (info.delivered.stream_seq > lastSeq)
    throw new Error(
      `the stream went back to message ${lastSeq}, and its consumer skips all up to ${info.delivered.stream_seq}; run nats consumer rm ${stream} ${info.name}, and then baton status`,
    );
  // NATS accepts any filter. Messages that the stream stored under its earlier subjects are delivered first.
  if (subject === undefined || info.num_ack_pending > 0) return;
  if (subjects === undefined || subjects.some((one) => subjectsOverlap(one, subject))) return;
  const shown = [...subjects.slice(0, SHOWN_SUBJECTS), ...(subjects.length > SHOWN_SUBJECTS ? ['…'] : [])];
  throw new Error(
    `the subject ${subject} matches none of the stream’s subjects (${shown.join(', ')}); change one of them`,
  );
}

export function positionOf(info: ConsumerInfo): StreamPosition | undefined {
  const { config, delivered, ack_floor: floor } = info;
  const consumerMs = Date.parse(info.created);
  if (info.num_ack_pending === 0) return { seq: delivered.stream_seq, consumerMs };
  // Until the first message is acknowledged, the floor may be 0 wherever the consumer began.
  if (floor.stream_seq === 0 && config.deliver_policy !== 'all') return undefined;
  return { seq: floor.stream_seq, consumerMs };
}

export async function keepsAcknowledged(manager: JetStreamManager, stream: string): Promise<boolean> {
  return (await infoOf(manager, stream))?.config.retention === 'limits';
}

async function stateOf(manager: JetStreamManager, stream: string): Promise<SourceStream | undefined> {
  const info = await infoOf(manager, stream);
  if (info === undefined) return undefined;
  const { created, config, state } = info;
  const isFed = config.mirror !== undefined || (config.sources ?? []).length > 0;
  return {
    createdMs: Date.parse(created),
    firstSeq: state.first_seq,
    lastSeq: state.last_seq,
    firstMs: state.messages === 0 ? undefined : Date.parse(state.first_ts),
    isWorkQueue: config.retention === 'workqueue',
    subjects: isFed || config.subject_transform !== undefined ? undefined : config.subjects,
  };
}

/** Undefined: the user may use consumers, but not read the stream's state. */
async function infoOf({ streams }: JetStreamManager, stream: string): Promise<StreamInfo | undefined> {
  try {
    return await streams.info(stream);
  } catch (error) {
    if (/permissions violation/i.test(explain(error))) return undefined;
    throw error;
  }
}
