/** The decisions about the backups of volumes (docs/internals/adr/0113-volume-backups.md). */
import { describe, expect, it } from 'vitest';
import { timetableOf } from '../../../src/api/resources/function-keys/timetable.ts';
import {
  chooseVolumeBackup,
  demandOneHistory,
  repositoriesAmong,
  repositoryPath,
  type VolumeBackup,
} from '../../../src/core/backups/repositories.ts';
import {
  afterJob,
  faultOf,
  planVolumes,
  stateOf,
  withRequest,
  type OfferedVolume,
  type VolumeFacts,
} from '../../../src/core/backups/volume-plan.ts';
import type { BackupResult, JobOutcome } from '../../../src/core/model/cluster/job.ts';
import { volumeKey, type BackupSchedule, type VolumeRecord } from '../../../src/core/model/cluster/upkeep.ts';

const HOUR = 3_600_000;
const SEED = 'a'.repeat(16);
const credentials = { dataKey: 'k', ciphertext: '' };
const store = { bucket: 'volumes', prefix: 'p', credentials, seed: SEED, omit: [] };
const schedule: BackupSchedule = {
  endpoint: 'https://s3.example',
  region: 'r',
  bucket: 'backups',
  prefix: '',
  credentials,
  cron: '0 3 * * *',
  keep: 2,
  isPaused: false,
  volumes: store,
};
const timetable = timetableOf(schedule);
const offer = (name: string, ...workers: string[]): OfferedVolume => ({
  name,
  id: 'data-id',
  workers,
  obstacle: '',
});
const INTERRUPTED: JobOutcome = { kind: 'interrupted', reason: 'its worker has stopped' };
const FAILED: JobOutcome = { kind: 'failed', code: 'io', reason: 'the disk is full', hint: '' };

function stored(isComplete = true): JobOutcome {
  const backup = { id: 'b'.repeat(64), createdMs: 0, isComplete };
  const reason = isComplete ? '' : 'cannot read x';
  const result: BackupResult = {
    kind: 'backup',
    backup,
    reason,
    bytes: 5,
    uploadedBytes: 1,
    pruneFailure: '',
    incompleteIds: [],
  };
  return { kind: 'done', result };
}

/** Applies each plan to its records, as the leader does. */
class Volumes {
  readonly records = new Map<string, VolumeRecord>();
  facts: Pick<VolumeFacts, 'schedule' | 'offered' | 'bound'>;
  #wallMs = 0;

  constructor(...offered: OfferedVolume[]) {
    this.facts = { schedule, offered, bound: [] };
    this.at(0);
  }

  /** Returns the backups that start at this hour, as `VOLUME@WORKER`. */
  at(hour: number): string[] {
    this.#wallMs = hour * HOUR;
    const facts = { ...this.facts, timetable, records: this.records, wallMs: this.#wallMs };
    const { changed, forgotten } = planVolumes(facts, () => `job-${hour}`);
    for (const key of forgotten) this.records.delete(key);
    for (const record of changed) this.records.set(volumeKey(record), record);
    return changed.flatMap(({ name, running }) => (running === undefined ? [] : `${name}@${running.worker}`));
  }

  of(name: string): VolumeRecord {
    return this.records.get(`${name}.data-id`) as VolumeRecord;
  }

  request(name: string, id: string): void {
    this.records.set(`${name}.data-id`, withRequest(this.of(name), id));
  }

  end(name: string, outcome: JobOutcome): void {
    this.records.set(`${name}.data-id`, afterJob(this.of(name), outcome, timetable, this.#wallMs));
  }

  state(name: string): [state: string, fault: string | undefined] {
    const record = this.records.get(`${name}.data-id`);
    const { state } = stateOf({ ...this.facts, timetable, wallMs: this.#wallMs }, name, record);
    return [state, record && faultOf(record, timetable, this.#wallMs)?.kind];
  }
}

it('a new volume is pending until its first scheduled time, and then runs once', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  expect([volumes.at(2.9), volumes.state('db')]).toEqual([[], ['pending', undefined]]);
  expect([volumes.at(3), volumes.at(3.1)]).toEqual([['db@w1'], []]);
  volumes.end('db', stored());
  expect([volumes.at(26), volumes.state('db')]).toEqual([[], ['ok', undefined]]);
  expect(volumes.of('db')).toMatchObject({ lastMs: 3 * HOUR, bytes: 5 });
  expect(volumes.at(27)).toEqual(['db@w1']);
});

it.each([
  ['off', undefined],
  ['off', { ...schedule, volumes: 'none' }],
  ['off', { ...schedule, isPaused: true }],
  ['omitted', { ...schedule, volumes: { ...store, omit: ['db'] } }],
] as const)('a volume that is %s gets no backup and no record', (state, other) => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.request('db', 'first');
  volumes.facts = { ...volumes.facts, schedule: other };
  expect([volumes.at(3), volumes.at(50), volumes.state('db')]).toEqual([[], [], [state, undefined]]);
});

it('a worker has one backup at a time, and a shared directory has one worker', () => {
  const volumes = new Volumes(offer('a', 'w1'), offer('b', 'w1'), offer('shared', 'w1', 'w2', 'w3'));
  expect(volumes.at(3)).toEqual(['a@w1', 'shared@w2']);
  volumes.at(30);
  volumes.end('a', stored());
  expect(volumes.at(30)).toEqual(['b@w1']);
});

it('an interrupted backup is repeated without a fault, unless that happens ten times', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  const faults = Array.from({ length: 10 }, () => {
    expect(volumes.at(3)).toEqual(['db@w1']);
    volumes.end('db', INTERRUPTED);
    return volumes.state('db')[1];
  });
  expect(faults.indexOf('failed')).toBe(9);
});

it('a failed backup is retried after a pause, and is a fault until one succeeds', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.at(3);
  volumes.end('db', FAILED);
  expect([volumes.at(3.001), volumes.state('db')]).toEqual([[], ['failed', 'failed']]);
  expect([volumes.at(3.01), volumes.state('db')]).toEqual([['db@w1'], ['running', 'failed']]);
  volumes.end('db', stored());
  expect(volumes.state('db')).toEqual(['ok', undefined]);
});

it('an incomplete backup is a fault, and does not count as the last one', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.at(3);
  volumes.end('db', stored());
  volumes.at(27);
  volumes.end('db', stored(false));
  expect([volumes.state('db'), volumes.of('db').lastMs]).toEqual([['incomplete', 'incomplete'], 3 * HOUR]);
});

it('a volume that cannot be read is overdue after an hour, and a running one never is', () => {
  const volumes = new Volumes(offer('down'), offer('large', 'w1'));
  volumes.at(3.9);
  expect(volumes.state('down')).toEqual(['pending', undefined]);
  volumes.at(20);
  expect([volumes.state('down'), volumes.state('large')]).toEqual([
    ['failed', 'overdue'],
    ['running', undefined],
  ]);
});

it('a volume without an offer is forgotten, unless a function is bound to it', () => {
  const volumes = new Volumes(offer('used', 'w1'), offer('removed', 'w1'));
  volumes.facts = { schedule, offered: [], bound: [offer('used')] };
  volumes.at(5);
  expect([[...volumes.records.keys()], volumes.state('used')[1]]).toEqual([['used.data-id'], 'overdue']);
});

it('a bound volume that this leader has never seen becomes overdue too', () => {
  const volumes = new Volumes();
  volumes.facts = { ...volumes.facts, bound: [offer('db')] };
  volumes.at(1);
  volumes.at(5);
  expect(volumes.state('db')).toEqual(['failed', 'overdue']);
});

it('a record follows its volume to another worker before the next backup', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.at(1);
  volumes.facts = { ...volumes.facts, offered: [offer('db', 'w2')] };
  expect([volumes.at(2), volumes.of('db').worker]).toEqual([[], 'w2']);
});

it('a backup in another bucket does not count', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.at(3);
  volumes.end('db', stored());
  volumes.facts = { ...volumes.facts, schedule: { ...schedule, volumes: { ...store, bucket: 'other' } } };
  expect(volumes.state('db')[0]).toBe('pending');
});

it('a request needs a backup that began after it, and its retry needs no other', () => {
  const volumes = new Volumes(offer('db', 'w1'));
  volumes.at(3);
  volumes.request('db', 'first');
  volumes.end('db', stored());
  expect(volumes.at(4)).toEqual(['db@w1']);
  volumes.end('db', stored());
  volumes.request('db', 'first');
  expect([volumes.at(5), volumes.of('db').request?.isOpen]).toEqual([[], false]);
});

it('the path of a repository names its volume, its data and its seed', () => {
  const repository = { name: 'shop-db', id: 'a-b_c-1234', seed: SEED };
  const folders = [`${repositoryPath(store, repository)}/`, 'p/other/', 'p/db.x.short/'];
  expect(repositoriesAmong(folders, store)).toEqual([repository]);
});

describe('the backup to restore', () => {
  const backup = (id: string, data: string, isComplete = true): VolumeBackup => ({
    id,
    createdMs: 0,
    isComplete,
    repository: { name: 'db', id: data, seed: SEED },
  });
  const all = [backup('aa1', 'old'), backup('aa2', 'old'), backup('bb', 'old', false), backup('cc', 'new')];
  const choose = (wanted: object, among = all): string =>
    chooseVolumeBackup(among, { name: 'db', from: '', boundIds: [], offeredIds: [], ...wanted }).id;

  it('is the newest complete one of the data that functions need, and not of a new volume', () => {
    expect(choose({ boundIds: ['old'], offeredIds: ['new'] })).toBe('aa2');
    expect(choose({ offeredIds: ['new'] })).toBe('cc');
    expect(() => choose({ boundIds: ['third'] })).toThrow('no backup of the data that its functions use');
  });

  it('may be named, also if it is incomplete', () => {
    expect([choose({ from: 'bb' }), choose({ from: 'cc', boundIds: ['old'] })]).toEqual(['bb', 'cc']);
  });

  it('is never guessed', () => {
    expect(() => choose({})).toThrow('several volumes named db');
    expect(() => choose({ from: 'aa' })).toThrow('several backups');
    expect(() => choose({}, [backup('bb', 'old', false)])).toThrow('only incomplete');
  });

  it('must be named if a copy of the cluster has written beside the original', () => {
    /** Each letter is the owner of a backup, whose id is its position. */
    const demand = (owners: string, own: string) => (): void =>
      demandOneHistory(
        owners.split('').map((owner, at) => ({ id: String(at), createdMs: at, isComplete: true, owner })),
        own,
      );
    expect(demand('aab', 'a')).toThrow('2 of cluster b and 1 of this cluster');
    expect(demand('abab', '')).toThrow('3 of cluster b and 2 of cluster a');
    expect(demand('abab', 'b')).not.toThrow();
    expect(demand('aabb', '')).not.toThrow();
  });
});
