/** Fills the leader's large tables, and reads them as operators and monitoring do. */
import { request } from 'undici';
import { jetstream, jetstreamManager, type StoredMsg } from '@nats-io/jetstream';
import { connect, headers, type NatsConnection } from 'nats';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { siteCertificates } from '../../cluster/testbed/site-certificates.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { limits } from '../../src/lib/limits.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import type { Play } from '../play.ts';
import type { Stage } from '../stage.ts';

export interface TableSizes {
  readonly functions: number;
  readonly results: number;
  readonly certificates: number;
  readonly auditRows: number;
}

/** Each deployment adds a row to the audit list, so these fill it. */
export const FULL: TableSizes = {
  functions: 10_000,
  results: 100_000,
  certificates: 1_000,
  auditRows: limits.auditRecords,
};

const IN_FLIGHT = 64;
/** The functions that have results. */
const CALLED = 10;
const COPIED_HEADERS = ['Baton-Meta', 'Nats-TTL'];
const TIMEOUT_MS = 300_000;

const upTo = (count: number): Iterable<number> => Array.from({ length: count }).keys();
const nameOf = (index: number): string => `idle-${index}`;

export async function fillTables(play: Play): Promise<void> {
  const { stage } = play;
  await concurrently(upTo(FULL.functions), IN_FLIGHT, (index) => {
    play.note(`deploying function ${index + 1} of ${FULL.functions}`);
    return play.deploy([nameOf(index)], { stableWindowMs: 2_000, scaleToZeroGraceMs: 0 });
  });
  const { key, chainOf } = await siteCertificates();
  await concurrently(upTo(FULL.certificates), IN_FLIGHT, (index) => {
    play.note(`uploading certificate ${index + 1} of ${FULL.certificates}`);
    return stage.api.mutate('setCertificate', { cert: chainOf(index), key });
  });
  await storeResults(play);
  await untilCounted(stage);
}

/**
 * One real call for each function, and copies of its result: as many real calls would take a quarter of an
 * hour on a busy machine.
 */
async function storeResults(play: Play): Promise<void> {
  const { stage } = play;
  for (const index of upTo(CALLED))
    await fetch(`${stage.dataPlaneInTurn(index).url}/async-function/${nameOf(index)}`, { method: 'POST' });
  await stage.until('the first results', TIMEOUT_MS, async () => (await countResults(stage)) === CALLED);
  const { host, nats, passwords } = stage.config;
  const user = `replica-${stage.ids('replica')[0]}`;
  const login = { user: `queue-${user}`, pass: passwords[user] ?? '', noAsyncTraces: true };
  const connection = await connect({ servers: `${host}:${nats[0]?.port}`, ...login, ...stage.natsTls });
  try {
    const originals = await readResults(connection);
    const client = jetstream(connection, { timeout: TIMEOUT_MS });
    await concurrently(upTo(FULL.results - CALLED), IN_FLIGHT, (index) => {
      stage.signal.throwIfAborted();
      play.note(`storing result ${index + 1} of ${FULL.results}`);
      const { subject, header, data } = originals[index % CALLED] as StoredMsg;
      const id = index.toString(16).padStart(32, '0');
      const fields = headers();
      for (const name of COPIED_HEADERS) fields.set(name, header.get(name));
      return client.publish(subject.replace(/[0-9a-f]{32}\.done$/, `${id}.done`), data, { headers: fields });
    });
  } finally {
    await connection.close();
  }
}

async function readResults(connection: NatsConnection): Promise<StoredMsg[]> {
  const { streams } = await jetstreamManager(connection);
  const [stream = ''] = await streams.names().next();
  const { state } = await streams.info(stream, { subjects_filter: '>' });
  const subjects = Object.keys(state.subjects ?? {}).filter((subject) => subject.endsWith('.done'));
  const messages = await Promise.all(
    subjects.map((subject) => streams.getMessage(stream, { last_by_subj: subject })),
  );
  return messages.filter((message) => message !== null);
}

/** Resolves when the leader has counted all results. */
export async function untilCounted(stage: Stage): Promise<void> {
  await stage.until('the leader has counted the results', TIMEOUT_MS, async () => {
    const results = await countResults(stage);
    if (results >= FULL.results) return true;
    await stage.pause(1_000);
    return new Obstacle(`${results} of ${FULL.results}`);
  });
}

async function countResults({ api }: Stage): Promise<number> {
  const { rows } = await api.call('getQueueUsage', { function: '' });
  return rows.reduce((sum, { results }) => sum + results, 0);
}

/**
 * Reads the status, the whole lists and the leader's metrics, one after the other.
 * @returns the sizes that they show
 */
export async function readTables(stage: Stage, leader: string): Promise<TableSizes> {
  const { api } = stage;
  const { functions } = await api.call('getStatus', {}, TIMEOUT_MS);
  const certificates = await api.call('listCertificates', { function: '' }, TIMEOUT_MS);
  const all = { object: '', token: '', sinceMs: 0, limit: limits.auditRecords };
  const audit = await api.call('listAudit', all, TIMEOUT_MS);
  const scrape = await request(`${stage.httpOf(leader)}/metrics`, {
    headers: { authorization: `Bearer ${stage.config.tokens.api}` },
    signal: stage.signal,
    dispatcher: stage.dispatcher,
  });
  if (!(await scrape.body.text()).includes('baton_raft_term'))
    throw new BatonError('unavailable', `the scrape of ${leader} failed with status ${scrape.statusCode}`);
  return {
    functions: functions.length,
    results: await countResults(stage),
    certificates: certificates.rows.length,
    auditRows: audit.rows.length,
  };
}
