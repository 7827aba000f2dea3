/**
 * AR1 and AR3: what a registration names is on a majority, and what was counted there stays. Real stores,
 * three replicas.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import type { ApiClient } from '../../../src/api/client/client.ts';
import { artifactKeysOf } from '../../../src/api/resources/documents/parts.ts';
import { upload } from '../../../src/cli/deploy/upload.ts';
import { Artifacts } from '../../../src/control-plane/artifacts/artifacts.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { digest, replicaId, type Digest } from '../../../src/lib/ids.ts';
import { SLICE_ROWS } from '../../../src/lib/slices.ts';
import type { ArtifactPeers } from '../../../src/ports/artifact-peers.ts';
import type { LogFields, Logger } from '../../../src/ports/system.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;
const DISK_BYTES = 1_000;
const members = ['r1', 'r2', 'r3'].map((id) => ({ id: replicaId(id), http: `http://${id}` }));

interface Replica {
  readonly store: FileArtifactStore;
  readonly artifacts: Artifacts;
}

let directory: string;
let clock: ManualClock;
let replicas: Map<string, Replica>;
let down: Set<string>;
/** It neither responds nor refuses. */
let silent: string | undefined;
/** Members asked to hold something, in order. */
let asked: string[];
let named: Set<Digest>;
let term: number;
let isCurrent: boolean;
let mayRemoveEarly: boolean;
let freeBytes: number;
/** Of all replicas. */
let logged: { readonly fields: LogFields; readonly message: string }[];

const logger: Logger = {
  ...quiet,
  warn: (fields, message) => void logged.push({ fields, message }),
  error: (fields, message) => void logged.push({ fields, message }),
};

const timeOut = (): Promise<never> =>
  new Promise((_resolve, reject) => void clock.after(MINUTE_MS, () => reject(new Error('timed out'))));

const peers: ArtifactPeers = {
  fetch: (from, id) =>
    from === silent ? { [Symbol.asyncIterator]: () => ({ next: timeOut }) } : reach(from).artifacts.read(id),
  async askToHold(to, id, source) {
    asked.push(to);
    await Promise.resolve();
    await reach(to).artifacts.hold(id, source);
  },
  askToReserve: async (to, parts) => (to === silent ? timeOut() : reach(to).artifacts.reserve(parts)),
  list: async (of) => reach(of).artifacts.list(),
  askToReplicate: (to, id, source) => reach(to).artifacts.replicate(id, source),
};

function reach(http: string): Replica {
  const replica = replicas.get(http);
  if (replica === undefined || down.has(http))
    throw new BatonError('disconnected', `no response from ${http}`);
  return replica;
}

const leader = (): Replica => reach('http://r1');
const holders = (id: Digest): string[] =>
  [...replicas].filter(([, { store }]) => store.has(id)).map(([http]) => http);

async function* content(text: string): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(Buffer.from(text));
}
const digestOf = (text: string): Digest => digest(createHash('sha256').update(text).digest('hex'));
const ARTIFACT = digestOf('a function');
const uploadTo = (http: string): Promise<unknown> => reach(http).artifacts.put(content('a function'));

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'baton-artifacts-'));
  clock = new ManualClock();
  down = new Set();
  silent = undefined;
  asked = [];
  named = new Set();
  term = 1;
  isCurrent = true;
  mayRemoveEarly = true;
  freeBytes = DISK_BYTES;
  logged = [];
  replicas = new Map();
  for (const self of members) {
    const store = new FileArtifactStore(join(directory, self.id));
    store.space = () => ({ freeBytes, totalBytes: DISK_BYTES });
    const artifacts = new Artifacts(
      {
        self,
        pullTimeoutMs: 1_000,
        keepUnnamedMs: HOUR_MS,
        keepRetiredMs: 30_000,
        sweepEveryMs: 10 * MINUTE_MS,
        confirmations: { digests: 2, keepMs: 10_000 },
      },
      { clock, store, peers, logger },
      {
        named: () => named,
        isNamed: (digest) => named.has(digest),
        specIndex: () => named.size,
        mayRemoveEarly: () => mayRemoveEarly,
        term: () => term,
        members: () => members,
        electorates: () => [members.map(({ id }) => id)],
        isCurrent: () => isCurrent,
      },
    );
    artifacts.start();
    replicas.set(self.http, { store, artifacts });
  }
});
afterEach(() => {
  for (const { artifacts } of replicas.values()) artifacts.stop();
  // The third replica may still be pulling.
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

const noQuorum = expect.objectContaining({ code: 'no-quorum' }) as Error;

it('reports a part as missing without waiting for a silent third replica', async () => {
  silent = 'http://r3';
  await uploadTo('http://r1');
  const missing = leader().artifacts.reserveOnMajority([ARTIFACT]);
  await new Promise(setImmediate);
  clock.advance(100);
  expect(await missing).toEqual([ARTIFACT]);
});

it('copies an artifact to a replica that is still fetching it from a silent one', async () => {
  silent = 'http://r3';
  down.add(silent);
  const stalled = reach('http://r2').artifacts.hold(ARTIFACT, silent);
  await uploadTo('http://r1');
  await leader().artifacts.replicate(ARTIFACT, 'http://r1');
  expect(holders(ARTIFACT)).toEqual(['http://r1', 'http://r2']);
  clock.advance(MINUTE_MS);
  await expect(stalled).rejects.toThrow('not stored');
});

it('refuses what a failed upload left on the leader alone, and brings it to a majority once there is one', async () => {
  down = new Set(['http://r2', 'http://r3']);
  await uploadTo('http://r1');
  await expect(leader().artifacts.replicate(ARTIFACT, 'http://r1')).rejects.toEqual(noQuorum);
  await expect(leader().artifacts.secure(ARTIFACT)).rejects.toEqual(noQuorum);
  down = new Set(['http://r2']);
  await leader().artifacts.secure(ARTIFACT);
  expect(holders(ARTIFACT)).toEqual(['http://r1', 'http://r3']);
});

it('names a damaged copy, and replaces it from another replica', async () => {
  for (const { http } of members) await uploadTo(http);
  writeFileSync(join(directory, 'r1', ARTIFACT), 'rotten');
  await expect(readText(leader().artifacts.read(ARTIFACT))).rejects.toThrow(`${ARTIFACT} fails its checksum`);
  await vi.waitUntil(() => leader().store.has(ARTIFACT), { timeout: 10_000 });
  expect(await readText(leader().artifacts.read(ARTIFACT))).toBe('a function');
});

describe('an unreadable copy', () => {
  const path = (): string => join(directory, 'r1', ARTIFACT);

  /** A directory fails read(2), as a bad sector does. */
  async function failRead(): Promise<void> {
    renameSync(path(), join(directory, 'content'));
    mkdirSync(path());
    await expect(readText(leader().artifacts.read(ARTIFACT))).rejects.toMatchObject({ code: 'damaged' });
  }

  it('is replaced from another replica', async () => {
    for (const { http } of members) await uploadTo(http);
    await failRead();
    await vi.waitUntil(() => leader().store.has(ARTIFACT), { timeout: 10_000 });
    expect(await readText(leader().artifacts.read(ARTIFACT))).toBe('a function');
  });

  it('stays if it is the only one, and counts again when the error has passed', async () => {
    await uploadTo('http://r1');
    await failRead();
    await leader().artifacts.holdAll([ARTIFACT]);
    expect([leader().artifacts.reserve([ARTIFACT]), leader().artifacts.list()]).toEqual([[], []]);
    rmSync(path(), { recursive: true });
    renameSync(join(directory, 'content'), path());
    await leader().artifacts.secure(ARTIFACT);
    await vi.waitUntil(() => holders(ARTIFACT).length === 3, { timeout: 10_000 });
  });
});

it('reserves parts while one replica is down, and counts none as present while two are', async () => {
  for (const { http } of members) await uploadTo(http);
  down = new Set(['http://r2']);
  expect(await leader().artifacts.reserveOnMajority([ARTIFACT])).toEqual([]);
  down.add('http://r3');
  expect(await leader().artifacts.reserveOnMajority([ARTIFACT])).toEqual([ARTIFACT]);
});

it('keeps the parts that a slow upload does not send, until that upload has ended', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const passHours = async (hours: number): Promise<void> => {
    for (let ms = 0; ms < hours * HOUR_MS; ms += MINUTE_MS) {
      clock.advance(MINUTE_MS);
      await vi.advanceTimersByTimeAsync(MINUTE_MS);
    }
  };
  for (const { http } of members) await uploadTo(http);
  const client = {
    call: async (_method: string, { digests }: { digests: Digest[] }) => ({
      missing: await leader().artifacts.reserveOnMajority(digests),
    }),
    upload: () => passHours(3),
  } as unknown as ApiClient;
  const parts = ['a function', 'its change'].map((text) => ({
    digest: digestOf(text),
    bytes: text.length,
    content: () => Promise.resolve(Buffer.from(text)),
  }));
  await upload(client, { keys: artifactKeysOf(parts), content: undefined, parts });
  expect(holders(ARTIFACT)).toHaveLength(3);
  await passHours(3);
  await expect.poll(() => holders(ARTIFACT)).toEqual([]);
});

it('asks a silent replica for only the first of many parts', async () => {
  const texts = ['a', 'b', 'c'];
  for (const text of texts) await reach('http://r3').artifacts.put(content(text));
  down = new Set(['http://r2']);
  const fetch = vi.spyOn(peers, 'fetch');
  expect(await leader().artifacts.holdAll(texts.map(digestOf))).toEqual([]);
  expect(fetch.mock.calls.filter(([from]) => down.has(from))).toHaveLength(1);
  fetch.mockRestore();
});

it('asks nobody when a function names it already', async () => {
  await uploadTo('http://r1');
  named.add(ARTIFACT);
  down = new Set(['http://r2', 'http://r3']);
  await leader().artifacts.secure(ARTIFACT);
  expect(asked).toEqual([]);
});

it('asks nobody right after the upload, but again in another term, after a while, and when others took its place', async () => {
  await uploadTo('http://r1');
  await leader().artifacts.replicate(ARTIFACT, 'http://r1');
  const asksAgain = async (): Promise<boolean> => {
    asked = [];
    await leader().artifacts.secure(ARTIFACT);
    return asked.length > 0;
  };
  expect(await asksAgain()).toBe(false);
  term = 2;
  expect(await asksAgain()).toBe(true);
  expect(await asksAgain()).toBe(false);
  clock.advance(10_000);
  expect(await asksAgain()).toBe(true);
  for (const text of ['b', 'c']) {
    const stored = await leader().artifacts.put(content(text));
    await leader().artifacts.replicate(stored.digest, 'http://r1');
  }
  expect(await asksAgain()).toBe(true);
});

it('does not take a majority that an older term counted for one of the new term', async () => {
  await uploadTo('http://r1');
  const counted = leader().artifacts.replicate(ARTIFACT, 'http://r1');
  term = 2;
  await counted;
  asked = [];
  await leader().artifacts.secure(ARTIFACT);
  expect(asked).not.toEqual([]);
});

it('fetches what a leader before it took from whoever has it, and says when nobody has', async () => {
  await uploadTo('http://r3');
  await leader().artifacts.secure(ARTIFACT);
  expect(holders(ARTIFACT)).toContain('http://r1');
  await expect(leader().artifacts.secure(digestOf('never uploaded'))).rejects.toEqual(
    expect.objectContaining({ code: 'not-found', fields: { path: 'artifact' } }),
  );
});

it('does not call missing what members that do not answer may hold', async () => {
  down = new Set(['http://r2', 'http://r3']);
  await expect(leader().artifacts.secure(ARTIFACT)).rejects.toEqual(noQuorum);
  down = new Set(['http://r3']);
  await expect(leader().artifacts.secure(ARTIFACT)).rejects.toEqual(
    expect.objectContaining({ code: 'not-found' }),
  );
});

it('keeps for an hour what it said it holds, however old the file', async () => {
  await uploadTo('http://r2');
  await pass(50 * MINUTE_MS);
  down = new Set(['http://r3']);
  await leader().artifacts.replicate(ARTIFACT, 'http://r2');
  await pass(50 * MINUTE_MS);
  expect(holders(ARTIFACT)).toEqual(['http://r1', 'http://r2']);
  await pass(20 * MINUTE_MS);
  expect(holders(ARTIFACT)).toEqual([]);
});

it('keeps for an hour what a function has named, however old the file', async () => {
  await uploadTo('http://r2');
  named.add(ARTIFACT);
  await pass(2 * HOUR_MS);
  named.delete(ARTIFACT);
  await pass(50 * MINUTE_MS);
  expect(holders(ARTIFACT)).toContain('http://r2');
  await pass(20 * MINUTE_MS);
  expect(holders(ARTIFACT)).toEqual([]);
});

it('removes nothing while it cannot know what functions name, nor for an hour after', async () => {
  await uploadTo('http://r2');
  isCurrent = false;
  await pass(2 * HOUR_MS);
  isCurrent = true;
  await pass(50 * MINUTE_MS);
  expect(holders(ARTIFACT)).toEqual(['http://r2']);
});

it('collects at each sweep what functions name and it lacks', async () => {
  await uploadTo('http://r2');
  named.add(ARTIFACT);
  await pass(10 * MINUTE_MS);
  expect(holders(ARTIFACT)).toEqual(['http://r1', 'http://r2', 'http://r3']);
});

it('goes on at the next sweep where it could not read its folder, and removes nothing for an hour after', async () => {
  const other = await leader().artifacts.put(content('another function'));
  await pass(50 * MINUTE_MS);
  await uploadTo('http://r2');
  const list = vi.spyOn(leader().store, 'list').mockImplementation(() => {
    throw Object.assign(new Error('too many open files'), { code: 'EMFILE' });
  });
  await pass(10 * MINUTE_MS);
  expect(logged).toEqual([
    { fields: { error: expect.stringContaining('too many') }, message: 'cannot remove unused artifacts' },
  ]);
  list.mockRestore();
  named.add(ARTIFACT);
  await pass(50 * MINUTE_MS);
  expect([holders(ARTIFACT), holders(other.digest)]).toEqual([
    ['http://r1', 'http://r2', 'http://r3'],
    ['http://r1'],
  ]);
  await pass(10 * MINUTE_MS);
  expect(holders(other.digest)).toEqual([]);
});

it('waits for what a silent member may have, and not for what nobody has, which it logs once', async () => {
  named.add(ARTIFACT);
  down = new Set(['http://r3']);
  expect(await leader().artifacts.holdAll(named)).toEqual([ARTIFACT]);
  expect(logged).toEqual([]);
  down = new Set();
  expect(await leader().artifacts.holdAll(named)).toEqual([]);
  expect(await leader().artifacts.holdAll(named)).toEqual([]);
  expect(logged).toEqual([
    { fields: { artifacts: [ARTIFACT], count: 1 }, message: expect.stringContaining('upload them again') },
  ]);
});

it('tells a member that refuses from one that is silent, and logs the refusal where it happens', async () => {
  await uploadTo('http://r1');
  down = new Set(['http://r3']);
  // Its disk takes nothing any more.
  rmSync(join(directory, 'r2'), { recursive: true });
  await expect(leader().artifacts.replicate(ARTIFACT, 'http://r1')).rejects.toMatchObject({
    code: 'no-quorum',
    message: expect.stringMatching(
      /r2 returned "the artifact was not stored.*no response from r3$/,
    ) as string,
    fields: { missing: ['r3'] },
  });
  expect(logged).toMatchObject([{ fields: { digest: ARTIFACT }, message: 'cannot store artifact' }]);
});

/** Sweep by sweep, each to its end: a replica's sweep ends by setting the timer of its next. */
async function pass(ms: number, stepMs = 10 * MINUTE_MS): Promise<void> {
  for (let left = ms; left > 0; left -= stepMs) {
    clock.advance(stepMs);
    await expect.poll(() => clock.timers, { interval: 1 }).toBe(3 * members.length);
  }
}

describe('the artifact of a revision that is gone', () => {
  const seconds = (count: number): Promise<void> => pass(count * 1_000, 2_000);
  const isKept = (): boolean => leader().store.has(ARTIFACT);

  beforeEach(async () => {
    await uploadTo('http://r1');
    named.add(ARTIFACT);
    await seconds(60);
    named.delete(ARTIFACT);
    freeBytes = 0;
  });

  it('leaves a short disk after half a minute, unlike an upload that awaits its registration', async () => {
    const upload = await leader().artifacts.put(content('another function'));
    await seconds(28);
    expect(isKept()).toBe(true);
    await seconds(6);
    expect([isKept(), leader().store.has(upload.digest)]).toEqual([false, true]);
  });

  it.each<[string, () => unknown]>([
    ['the disk has room', () => (freeBytes = DISK_BYTES)],
    ['a leader has asked for it again', () => leader().artifacts.hold(ARTIFACT, 'http://r2')],
    ['a revision names it again', () => named.add(ARTIFACT)],
    ['its log has entries that are not applied', () => (mayRemoveEarly = false)],
    ['this replica has no leader', () => (isCurrent = false)],
  ])('stays if %s', async (_case, change) => {
    await seconds(20);
    await change();
    await seconds(60);
    expect(isKept()).toBe(true);
  });

  it('is found among many files, of which a sweep reads one slice in a turn', async () => {
    let read = 0;
    vi.spyOn(leader().store, 'list').mockImplementation(function* () {
      for (read = 1; read < 2 * SLICE_ROWS; read++) yield { digest: digestOf(`${read}`), bytes: 1 };
      yield { digest: ARTIFACT, bytes: 1 };
    });
    clock.advance(2_000);
    expect(read).toBe(SLICE_ROWS);
    await seconds(90);
    expect(isKept()).toBe(false);
  });

  it('gets its half minute again after an election', async () => {
    await seconds(20);
    isCurrent = false;
    await seconds(20);
    isCurrent = true;
    await seconds(20);
    expect(isKept()).toBe(true);
  });
});

it('a function must give up revisions only if they fill a short disk, and it has a part in that', async () => {
  const { artifacts } = leader();
  const isCrowding = (one: Digest): boolean => artifacts.isCrowding(new Set([one]));
  const add = async (bytes: number): Promise<Digest> => {
    const stored = await artifacts.put(content('x'.repeat(bytes)));
    named.add(stored.digest);
    await pass(2_000, 2_000);
    return stored.digest;
  };
  freeBytes = 0;
  const [small, large] = [await add(5), await add(200)];
  expect(isCrowding(large)).toBe(false);
  await add(201);
  expect([isCrowding(small), isCrowding(large)]).toEqual([false, true]);
  freeBytes = DISK_BYTES;
  expect(isCrowding(large)).toBe(false);
});
