/**
 * Deployments that share parts, deletions, sweeps and backups on short disks. In turn the leader is killed,
 * and all hosts lose power.
 *
 * There are three faults.
 *
 *   majority        a majority of the replicas has every acknowledged part
 *   kept            no sweep breaks a stalled upload or backup
 *   lost, restored  every acknowledged revision starts on an empty worker, and so does each one of the
 *                   restored backup
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hostPaths, stateDirectory } from '../../src/hosting/host/paths.ts';
import { Supervised } from '../../src/hosting/host/services/supervised.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { explain } from '../../src/lib/errors.ts';
import { cutPower } from '../faults/hosts.ts';
import type { Aim, HostPlay } from '../hosts/play.ts';
import { SharedCode, type Deployed, type Part } from '../hosts/shared-code.ts';
import type { HostStage } from '../hosts/stage.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const ROUNDS = 3;
/** Short for a replica, and enough for a worker. */
const FREE_BYTES = 1.75 * 2 ** 30;
/** More than the buffers between a replica and the client of a backup. */
const BALLAST_BYTES = 32 * 2 ** 20;
/** Every replica checks its artifacts twice in this time. */
const NOTICED_MS = 4_500;
const REVISIONS = 6;

const directoryOf = (host: HostMachine, unit: 'control-plane' | 'worker', name: string): string =>
  host.fromOutside(join(stateDirectory(host.installation.paths, unit), name));
const storeOf = (host: HostMachine): string => directoryOf(host, 'control-plane', 'artifacts');

function empty(directory: string): void {
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
}

export function shareParts(play: HostPlay): Promise<Record<string, Verdict>> {
  return new PartsPlay(play).run();
}

class PartsPlay {
  readonly #play: HostPlay;
  readonly #stage: HostStage;
  readonly #code: SharedCode;
  readonly #base: Part;
  readonly #backupFile: string;
  readonly #interrupted: string[] = [];
  readonly #rare: string[] = [];
  #backedUp: readonly Deployed[] = [];
  #rounds = 0;

  constructor(play: HostPlay) {
    this.#play = play;
    this.#stage = play.stage;
    this.#code = new SharedCode(play.stage);
    this.#base = this.#code.newPart(1_000_000);
    this.#backupFile = join(play.stage.testbed.directory, 'parts.backup');
  }

  async run(): Promise<Record<string, Verdict>> {
    const code = this.#code;
    for (const host of this.#stage.testbed.hosts) await host.fillDisk(FREE_BYTES);
    // A backup is in the order of names, so it stalls in this function.
    await code.deploy('a-ballast', [this.#base, code.newPart(BALLAST_BYTES)]);
    await this.#play.repeat(ROUNDS, ['leader', 'all'], (aim) => this.#round(aim));
    const { acknowledged } = code;
    const lost = await this.#startOnEmptyWorker(acknowledged);
    const unrestored = await this.#restore().catch((error: unknown) => [explain(error)]);
    return {
      majority: verdict(this.#rare, 'a majority had every acknowledged part after each fault and sweep'),
      kept: verdict(this.#interrupted, 'no sweep broke a running upload or backup'),
      lost: verdict(lost, `${acknowledged.length} acknowledged revisions started on an empty worker`),
      restored: verdict(
        unrestored,
        `${this.#backedUp.length} revisions of the backup started on an empty worker`,
      ),
    };
  }

  /** A function is deleted while an upload counts on one of its parts, and a backup on both. */
  async #round(aim: Aim): Promise<void> {
    const stage = this.#stage;
    const code = this.#code;
    const round = ++this.#rounds;
    const inherited = code.newPart();
    const unshared = code.newPart();
    await code.deploy(`doomed-${round}`, [this.#base, inherited, unshared]);
    const heir = [this.#base, inherited, code.newPart()];
    let missing = await code.findMissing(heir);
    await this.#deployThroughFault(aim);
    // Reservations outlast a leader, but not the memory of all replicas.
    if (aim === 'all') missing = await code.findMissing(heir);
    if (missing.length !== 1)
      throw new Error(`${missing.length} parts were reported missing, instead of one`);
    await stage.pause(NOTICED_MS);
    const note = (error: unknown): void => void this.#interrupted.push(`round ${round}: ${explain(error)}`);
    await this.#backUpAround(async () => {
      await code.delete(`doomed-${round}`);
      await stage.until('an unused part is swept', () => this.#copiesOf(unshared) <= 1);
      await stage.pause(NOTICED_MS);
      if (this.#copiesOf(unshared) === 0) throw new Error('no replica kept a part for the backup');
    }).catch(note);
    await code.deploy(`heir-${round}`, heir, missing).catch(note);
    this.#countCopies();
  }

  async #deployThroughFault(aim: Aim): Promise<void> {
    const stage = this.#stage;
    const code = this.#code;
    const leader = await stage.untilWhole();
    const library = code.newPart();
    // It follows an acknowledgement at once, while the other function is in the middle of a deployment.
    const faultAfter = this.#play.random.below(REVISIONS - 2);
    const deployments = ['left', 'right'].map(async (lane) => {
      for (let i = 0; i < REVISIONS; i++) {
        const parts = [this.#base, library, code.newPart()];
        await stage.until('a deployment succeeds', () =>
          code.deploy(`${lane}-${this.#rounds}`, parts).then(() => true),
        );
        if (lane === 'left' && i === faultAfter) await this.#strike(aim, leader);
      }
    });
    await Promise.all(deployments);
    await stage.untilWhole();
    this.#countCopies();
  }

  async #strike(aim: Aim, leader: HostMachine): Promise<void> {
    const stage = this.#stage;
    if (aim === 'all') {
      const over = stage.chronicle.fault('host-power', 'all hosts');
      const repair = await cutPower(stage.testbed.hosts);
      over(await repair());
    } else {
      const over = stage.chronicle.fault('kill', leader.replica);
      await leader.kill('control-plane');
      over('the process was killed');
    }
  }

  /** The client stops reading after the first piece, until the work is done. */
  async #backUpAround(work: () => Promise<void>): Promise<void> {
    this.#backedUp = this.#code.acknowledged;
    await this.#stage.api.backup(async (pieces) => {
      const read: Uint8Array[] = [];
      for await (const { data } of pieces) if (read.push(data) === 1) await work();
      await writeFile(this.#backupFile, read);
    });
  }

  /** Into the same cluster, without any function or artifact. @returns the failures */
  async #restore(): Promise<string[]> {
    const { api, testbed } = this.#stage;
    for (const { name } of (await api.call('listFunctions', {})).rows) await this.#code.delete(name);
    for (const host of testbed.hosts) empty(storeOf(host));
    await testbed.baton(['restore', this.#backupFile]);
    return this.#startOnEmptyWorker(this.#backedUp);
  }

  /** @returns the failures */
  async #startOnEmptyWorker(revisions: readonly Deployed[]): Promise<string[]> {
    const stage = this.#stage;
    const [host] = stage.testbed.hosts;
    await this.#play.functions.confineTo([host]);
    await stage.until(
      'no sandbox runs',
      async () => (await stage.api.call('listSandboxes', {})).rows.length === 0,
    );
    const services = new Supervised(hostPaths(host.fromOutside(host.installation.dir)));
    await services.stop('worker');
    empty(directoryOf(host, 'worker', 'unpacked'));
    await services.start(['worker']);
    await stage.untilWhole();
    return this.#code.call(revisions, host);
  }

  #countCopies(): void {
    for (const { name, tag, parts } of this.#code.acknowledged)
      for (const part of parts)
        if (this.#copiesOf(part) < 2)
          this.#rare.push(`round ${this.#rounds}: ${part.digest} of ${name}--${tag}`);
  }

  #copiesOf({ digest }: Part): number {
    return this.#stage.testbed.hosts.filter((host) => existsSync(join(storeOf(host), digest))).length;
  }
}
