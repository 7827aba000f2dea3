/**
 * Faults of disks, streams, firewalls and clocks: `baton status` names each within 30 s, and is healthy again
 * after the repair.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { faketime } from '../../chaos/faults/faketime.ts';
import { supervise } from '../../src/hosting/local/supervisor.ts';
import type { TopologyOptions } from '../../src/hosting/local/topology.ts';
import { createFiles, Testbed, type Wrap } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { Obstacle, until as poll } from '../../src/lib/waiting.ts';
import { http, until, type StatusView } from './harness.ts';

const NOTICED_MS = 30_000;
/** A stream that went back is a problem for a minute. */
const REPAIRED_MS = 100_000;
const TEST_MS = 240_000;

const works = (script: string): boolean =>
  spawnSync('unshare', ['--mount', '--net', 'sh', '-c', script]).status === 0;
const mayBreak = works('mount -t tmpfs tmpfs /mnt && nft add table inet test');
const run = (file: string, ...args: string[]): void => void execFileSync(file, args);
const ignore = (): void => undefined;

/** A cluster whose NATS servers, and `r1` and `w1`, each have a small disk, and whose clocks can be set. */
class Patient {
  readonly root = mkdtempSync(join(tmpdir(), 'baton-health-'));
  bed!: Testbed;
  readonly #mounts: string[] = [];
  readonly #accepted: string[] = [];
  #stopSupervisor = async (): Promise<void> => undefined;

  async start(topology: Partial<TopologyOptions>): Promise<void> {
    const directory = join(this.root, 'cluster');
    const bed = new Testbed(await createFiles(directory, { isolation: 'none', ...topology }, ignore));
    this.bed = bed;
    for (const id of [...bed.ids('nats'), 'r1', 'w1']) this.#mount(this.#disk(id));
    const wrap = await this.#withClock();
    await Promise.all(bed.ids('nats').map((id) => bed.start(id)));
    for (const { id, kind } of bed.members) if (kind !== 'nats') bed.launch(id, wrap(id));
    await bed.untilServing();
    writeFileSync(join(this.root, 'job.js'), 'export default () => "done";');
    await bed.baton('deploy', join(this.root, 'job.js'));
    await this.submit();
    await this.expectWorking();
  }

  #disk(id: string): string {
    return join(this.bed.directory, id, id.startsWith('w') ? 'state' : 'data');
  }

  #mount(path: string): void {
    const saved = mkdtempSync(join(this.root, 'saved-'));
    mkdirSync(path, { recursive: true });
    run('cp', '-a', `${path}/.`, saved);
    run('mount', '-t', 'tmpfs', '-o', 'size=24m,mode=700', 'tmpfs', path);
    this.#mounts.push(path);
    run('cp', '-a', `${saved}/.`, path);
  }

  async #withClock(): Promise<(id: string) => Wrap> {
    const library = await faketime(ignore);
    if (library.kind === 'missing') throw new Error(library.why);
    const fixed = [
      `LD_PRELOAD=${library.preload}`,
      'FAKETIME_CACHE_DURATION=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
    ];
    return (id) =>
      ({ file, args }) => ({
        file: 'env',
        args: [...fixed, `FAKETIME_TIMESTAMP_FILE=${this.setClock(id, '+0')}`, file, ...args],
      });
  }

  /** @returns the file that the process reads */
  setClock(id: string, offset: string): string {
    const file = join(this.root, `clock-${id}`);
    writeFileSync(file, offset);
    return file;
  }

  fill(...ids: string[]): void {
    for (const id of ids) spawnSync('dd', ['if=/dev/zero', `of=${join(this.#disk(id), 'filler')}`, 'bs=64k']);
  }

  free(...ids: string[]): void {
    for (const id of ids) rmSync(join(this.#disk(id), 'filler'));
  }

  /** As `baton up --supervise`. */
  supervise(): void {
    const ending = new AbortController();
    const ended = supervise(this.bed.directory, ending.signal, ignore);
    this.#stopSupervisor = () => (ending.abort(), ended);
  }

  async withoutNats(work: (store: string) => void): Promise<void> {
    await this.#stopSupervisor();
    await this.bed.stop('n1');
    work(join(this.#disk('n1'), 'jetstream'));
    await this.bed.start('n1');
  }

  /** The record needs new blocks of the disk. @returns the status of the response */
  async submit(): Promise<number> {
    const url = `${this.bed.dataPlanes[0]?.url}/async-function/job`;
    const { status, body } = await http(url, { method: 'POST', body: Buffer.alloc(200_000) });
    if (status === 202) this.#accepted.push((JSON.parse(body) as { id: string }).id);
    return status;
  }

  /** The calls that were accepted so far need not run. */
  forgetCalls(): void {
    this.#accepted.length = 0;
  }

  /** A new call is accepted, and all accepted calls have run. */
  async expectWorking(): Promise<void> {
    await until('a call to be accepted', async () => (await this.submit()) === 202, REPAIRED_MS);
    for (const id of this.#accepted) {
      const url = `${this.bed.dataPlanes[0]?.url}/.baton/calls/${id}/result?wait=25s`;
      expect((await http(url)).body).toBe('done');
    }
  }

  status(): Promise<StatusView> {
    return this.bed.baton('status') as Promise<StatusView>;
  }

  untilStatus(isMet: (status: StatusView) => boolean, timeoutMs: number): Promise<StatusView> {
    const attempt = async (): Promise<StatusView | Obstacle> => {
      const status = await this.status();
      return isMet(status) ? status : new Obstacle(JSON.stringify([status.health, status.problems]));
    };
    return poll(systemClock, attempt, { what: 'the status', everyMs: 1_500, timeoutMs });
  }

  async close(): Promise<void> {
    await this.#stopSupervisor();
    await this.bed.close();
    for (const path of this.#mounts) run('umount', '--lazy', path);
    rmSync(this.root, { recursive: true, force: true });
  }
}

interface Row {
  readonly name: string;
  readonly cause: RegExp;
  readonly harm: (patient: Patient) => unknown;
  readonly meanwhile?: (patient: Patient) => Promise<void>;
  readonly repair: (patient: Patient) => unknown;
}

const fullQueue = (ids: readonly string[], cause: RegExp): Row => ({
  name: `a full disk under ${ids.join(', ')}`,
  cause,
  harm(patient) {
    patient.fill(...ids);
    void patient.submit().catch(ignore);
  },
  repair: (patient) => patient.free(...ids),
});

const fullDisk = (id: string): Row => ({
  name: `a full disk under ${id}`,
  cause: new RegExp(`the disk of ${id} on .* is full`),
  harm: (patient) => patient.fill(id),
  repair: (patient) => patient.free(id),
});

const clockJump = (id: string, offset: string, skew: string): Row => ({
  name: `the clock of ${id} jumps by ${offset}`,
  cause: new RegExp(`the clock of ${id} on .* is ${skew} the other processes`),
  harm: (patient) => patient.setClock(id, offset),
  repair: (patient) => patient.setClock(id, '+0'),
});

const olderCopy: Row = {
  name: 'an older copy of the stream',
  cause: /the stream of the queue went back/,
  async harm(patient) {
    const copy = join(patient.root, 'copy');
    await patient.withoutNats((store) => cpSync(store, copy, { recursive: true }));
    for (let i = 0; i < 3; i++) await patient.expectWorking();
    patient.forgetCalls();
    await patient.withoutNats((store) => {
      rmSync(store, { recursive: true });
      cpSync(copy, store, { recursive: true });
    });
    await patient.submit();
  },
  meanwhile: (patient) => patient.expectWorking(),
  // The leader reads the stream again.
  repair: ignore,
};

const FIREWALL = `baton_health_${process.pid}`;

const firewalledWorker: Row = {
  name: 'a firewall in front of w2',
  cause: /worker w2 on .* is unreachable at .* no response/,
  harm({ bed }) {
    const listening = execFileSync('ss', ['-Hltnp'], { encoding: 'utf8' }).split('\n');
    const own = listening.filter((line) => line.includes(`pid=${bed.pid('w2')},`));
    const ports = own.map((line) => /:(\d+) /.exec(line)?.[1]).join(', ');
    const chain = `type filter hook input priority 0; iif lo tcp dport { ${ports} } drop;`;
    run('nft', `table inet ${FIREWALL} { chain input { ${chain} }; }`);
  },
  async meanwhile(patient) {
    const { bed, root } = patient;
    // The problem shows with the data plane's report. The leader judges the worker at its next beacon.
    await patient.untilStatus(
      ({ workers }) => workers.find(({ id }) => id === 'w2')?.state === 'unreachable',
      NOTICED_MS,
    );
    await bed.baton('deploy', join(root, 'job.js'), '--name', 'spread', '--min', '4');
    const { rows } = await bed.api.call('listSandboxes', {});
    expect(new Set(rows.filter((row) => row.function === 'spread').map(({ worker }) => worker))).toEqual(
      new Set(['w1']),
    );
  },
  repair: () => run('nft', 'delete', 'table', 'inet', FIREWALL),
};

const CLUSTERS: readonly (readonly [string, Partial<TopologyOptions>, readonly Row[]])[] = [
  [
    'one NATS server, with TLS',
    { nats: 1, replicas: 1, dataPlanes: 1, workers: 2, tls: true },
    [
      fullQueue(['n1'], /the queue is unavailable: NATS server n1 stopped storing: .*disk/),
      firewalledWorker,
      clockJump('r1', '+40d', '40 d ahead of'),
      clockJump('w2', '-10m', '10 min behind'),
      fullDisk('w1'),
      fullDisk('r1'),
      olderCopy,
    ],
  ],
  [
    'three NATS servers',
    { nats: 3, replicas: 1, dataPlanes: 1, workers: 1 },
    [
      fullQueue(['n3'], /NATS server n3 stopped storing: .*disk/),
      fullQueue(['n1', 'n2', 'n3'], /the queue is unavailable: NATS servers? n.* stopped storing: .*disk/),
    ],
  ],
];

describe.skipIf(!mayBreak).each(CLUSTERS)('%s', (_name, topology, rows) => {
  let patient: Patient;
  beforeAll(async () => {
    patient = new Patient();
    await patient.start(topology);
    patient.supervise();
  });
  afterAll(async () => {
    spawnSync('nft', ['delete', 'table', 'inet', FIREWALL]);
    await patient.close();
  });

  it.each(rows.map((row) => [row.name, row] as const))(
    '%s',
    async (_row, { cause, harm, meanwhile, repair }) => {
      await patient.untilStatus(({ health }) => health === 'healthy', NOTICED_MS);
      await harm(patient);
      try {
        const isNamed = ({ problems }: StatusView): boolean =>
          problems.some(({ message }) => cause.test(message));
        const status = await patient.untilStatus(isNamed, NOTICED_MS);
        expect(status.health).toBe('unhealthy');
        await meanwhile?.(patient);
      } finally {
        await repair(patient);
      }
      await patient.untilStatus(({ health }) => health === 'healthy', REPAIRED_MS);
      await patient.expectWorking();
    },
    TEST_MS,
  );
});
