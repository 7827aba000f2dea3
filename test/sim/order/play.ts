/**
 * Rounds of overlapping commands for one function, while leaders are killed: deployments, reverts, rollbacks,
 * deletions, edits of access and writes through the API. Some fail, some choose code that does not start, and
 * some are interrupted. Some rounds concern a preview.
 *
 *   LATEST  after each round, the code and each setting are those of the latest-begun command that has chosen
 *           them, or of a later one whose outcome is open. Callers get that code, and a preview has the
 *           secret that came with it;
 *   FAIR    a command is refused as overtaken only if a later one has chosen a value that it would change,
 *           and has succeeded or is open;
 *   EARLY   a release command does not run if its deployment was overtaken before it asked for it;
 *   ROOM    a rollback never fails for lack of room: each revision fits in place of any other.
 */
import { expect } from 'vitest';
import type { Prng } from '../../../src/lib/prng.ts';
import { CallCluster } from '../calls/cluster.ts';
import { drawOptions } from '../options.ts';
import type { SimAnswer } from '../sim-http.ts';
import type { SimReply } from '../sim-sandboxes.ts';
import { Command, NAME, PREVIEW_NAME, type Code, type Intent } from './commands.ts';
import { ABSENT, isJustified, missedCommands, VALUES, winnersOver, type State } from './values.ts';

/** `tight`: the application fits only once on its one worker, and is under load while the commands run. */
export type Room = 'ample' | 'tight';

const ROUNDS = 5;
/** For a rollout, also after a failover. */
const SERVES_WITHIN_MS = 60_000;
const HOST_MIB = 1_500;
const LARGE = { stableWindowMs: 2_000, scaleToZeroGraceMs: 0, keepPausedMs: 0 };
const LARGE_MIB = '900';

class Play extends CallCluster {
  readonly commands: Command[] = [];
  readonly #room: Room;
  readonly #random: Prng;
  readonly #codes: Code[] = [];
  #isLoaded = false;

  constructor(seed: number, room: Room) {
    const { timing } = drawOptions(seed, 'long');
    super(seed, { timing, workers: room === 'tight' ? 1 : 2, dataPlanes: 1, lyingDisks: false });
    this.#room = room;
    this.#random = this.world.random.fork('order');
    const { sandboxes } = this.world;
    if (room === 'tight') sandboxes.host = { totalMiB: HOST_MIB, onKill: () => undefined };
    sandboxes.commandOf = (_sandbox, { command }) => {
      const [, version = '', takesMs, exitStatus] = command.split(' ');
      this.#judgeRelease(version);
      return { takesMs: Number(takesMs), exitStatus: Number(exitStatus) };
    };
  }

  async play(): Promise<void> {
    await this.sleep(4_000);
    await this.#deployAlone();
    for (let round = 0; round < ROUNDS && this.world.violations.length === 0; round++) {
      const name = this.#room === 'ample' && this.#random.below(4) === 0 ? PREVIEW_NAME : NAME;
      if (name === NAME) await this.#deployAlone();
      this.#isLoaded = this.#room === 'tight';
      const load = this.#load();
      const count = 2 + this.#random.below(4);
      await Promise.all([this.#killLeader(), ...Array.from({ length: count }, () => this.#overlap(name))]);
      await this.#judgeState(name);
      this.#isLoaded = false;
      await load;
    }
    this.#judgeRefusals();
  }

  /** A large application gets its new revisions at a quiet time. */
  async #deployAlone(): Promise<void> {
    const { served } = this.world.sandboxes;
    if (this.#room === 'tight') await this.until('scale zero', () => served.size === 0, 120_000);
    await this.#add(NAME, { kind: 'deploy', code: this.#newCode(false), buildMs: 0 }).run();
  }

  async #load(): Promise<void> {
    while (this.#isLoaded) {
      void this.send(`/function/${NAME}`, { plan: [{ takesMs: 300 }] });
      await this.sleep(250);
    }
  }

  async #killLeader(): Promise<void> {
    if (this.#random.below(3) === 0) return;
    await this.sleep(this.#random.below(4_000));
    this.world.tell('the leader is killed');
    this.world.leader()?.process?.kill();
    await this.sleep(this.#random.below(2_000));
    this.startAll();
  }

  async #overlap(name: string): Promise<void> {
    await this.sleep(this.#random.below(3_000));
    const command = this.#add(name, name === NAME ? this.#drawIntent() : this.#drawPreviewIntent());
    if (this.#random.below(5) === 0) {
      const isKilled = this.#random.below(2) === 0;
      void this.sleep(3_000 * this.#random.float() ** 2).then(() => command.cancel(isKilled));
    }
    await command.run();
  }

  #add(name: string, intent: Intent): Command {
    const command = new Command(this, `c${this.commands.length + 1}`, name, intent);
    this.commands.push(command);
    return command;
  }

  #drawIntent(): Intent {
    const random = this.#random;
    const roll = random.below(this.#room === 'tight' ? 10 : 24);
    if (roll < 2) return { kind: 'rollback', to: undefined };
    if (roll < 4) return { kind: 'rollback', to: 1 + random.below(this.#codes.length) };
    if (roll === 15) return { kind: 'delete' };
    if (roll > 21) return { kind: 'deploy', code: { env: { VERSION: 'exits' } }, buildMs: 0, trial: false };
    if (roll > 19) return { kind: 'access' };
    if (roll > 15) return { kind: 'write', maxBody: roll === 16 ? 3_000 : undefined };
    const buildMs = random.below(2) * random.below(3_000);
    // A revert deploys earlier code, which may still serve.
    const earlier = roll < 8 ? this.#codes.at(-1 - random.below(3)) : undefined;
    return { kind: 'deploy', code: earlier ?? this.#newCode(true), buildMs };
  }

  #drawPreviewIntent(): Intent {
    if (this.#random.below(3) === 0) return { kind: 'delete' };
    return { kind: 'deploy', code: this.#newCode(true), buildMs: this.#random.below(3_000) };
  }

  /** Most commits of a project file have the same settings. */
  #drawSettings(): Partial<Code> {
    const roll = this.#random.below(8);
    if (roll < 3) return { access: roll === 0 ? 'key' : 'public' };
    return roll === 3 ? { maxBody: 2_000 } : {};
  }

  #newCode(mayFail: boolean): Code {
    const random = this.#random;
    const fault = mayFail ? random.below(8) : undefined;
    const VERSION = fault === 0 ? 'exits' : `v${this.#codes.length + 1}`;
    const release = `migrate ${VERSION} ${random.below(3_000)} ${fault === 1 ? 1 : 0}`;
    const code =
      this.#room === 'tight'
        ? { ...LARGE, env: { VERSION, MIB: LARGE_MIB } }
        : { ...this.#drawSettings(), env: { VERSION }, ...(random.below(4) > 0 && { release }) };
    this.#codes.push(code);
    return code;
  }

  #commandsOf(name: string): Command[] {
    return this.commands.filter((one) => one.name === name);
  }

  /** LATEST. A command whose client has gone may still take effect. */
  async #judgeState(name: string): Promise<void> {
    const endMs = this.world.nowMs + SERVES_WITHIN_MS;
    for (let inARow = 0; inARow < 3;) {
      await this.sleep(500);
      const fault = await this.#faultOf(name);
      inARow = fault === undefined ? inARow + 1 : 0;
      if (fault !== undefined && this.world.nowMs > endMs) return this.world.violation(`LATEST: ${fault}`);
    }
  }

  async #faultOf(name: string): Promise<string | undefined> {
    const state = await this.#stateOf(name);
    for (const value of VALUES) {
      const missed = missedCommands(this.#commandsOf(name), state, value);
      if (missed) return `${name} has the ${value} ${String(state[value])}, after ${missed.join(' or ')}`;
    }
    const { rows } = await this.api('listSecrets', { name });
    if (rows.some((row) => row.state !== 'live')) return `${name} has a staged secret`;
    // The code that served before serves on if a deployment is stored, but does not start or fit.
    const isUnstarted = ({ intent, outcome }: Command): boolean =>
      outcome === 'unstarted' && intent.kind === 'deploy' && state.code.includes(intent.code.env.VERSION);
    if (state.code.includes('exits') || this.#commandsOf(name).some(isUnstarted)) return undefined;
    const { status, body } = await new Promise<SimAnswer>((resolve) =>
      this.world.planes[0]?.front.send(`/function/${name}`, [], resolve),
    );
    const expected = state.code.includes(ABSENT) ? 404 : state.access === 'key' ? 401 : 200;
    const reply = status === 200 ? (JSON.parse(body) as SimReply) : undefined;
    const hasOwnSecret = name === NAME || reply?.secrets?.['DB'] === reply?.version;
    const isRight = status === expected && (!reply || (state.code.includes(reply.version) && hasOwnSecret));
    return isRight
      ? undefined
      : `callers of ${name} get ${status} ${body}, and it has ${JSON.stringify(state)}`;
  }

  async #stateOf(name: string): Promise<State> {
    const fn = await this.api('getFunction', { name }).catch(() => undefined);
    const { access = 'public', maxBody = 0 } = (fn?.spec?.settings ?? {}) as Partial<State>;
    return { code: fn ? [fn.spec?.env['VERSION'] ?? '', fn.revision] : [ABSENT], access, maxBody };
  }

  /** FAIR. */
  #judgeRefusals(): void {
    for (const command of this.commands.filter(({ outcome }) => outcome === 'overtaken'))
      if (!isJustified(this.#commandsOf(command.name), command))
        this.world.violation(`FAIR: no later choice conflicts with ${command.toString()}`);
  }

  /** EARLY. Several commands may deploy this version. */
  #judgeRelease(version: string): void {
    const askers = this.commands.filter(
      ({ intent, releaseAskedMs }) =>
        intent.kind === 'deploy' && intent.code.env.VERSION === version && releaseAskedMs <= this.world.nowMs,
    );
    const wasOvertaken = (one: Command): boolean =>
      winnersOver(this.#commandsOf(one.name), one, 'code').some(
        ({ endedMs }) => endedMs < one.releaseAskedMs,
      );
    if (askers.every(wasOvertaken))
      this.world.violation(`EARLY: the release command of the overtaken ${askers.join(' or ')} runs`);
  }
}

/** @returns the kinds and outcomes of the commands, such as `deploy overtaken` */
export async function assertLatestWins(room: Room, from: number, runs: number): Promise<string[]> {
  const seen = new Set<string>();
  for (let seed = from; seed < from + runs; seed++) {
    const play = new Play(seed, room);
    await play.run(() => play.play(), 1_800_000);
    const { violations, trace } = play.world;
    expect(violations, `${room}, seed ${seed}\n${trace.lines.join('\n')}`).toEqual([]);
    for (const { intent, outcome } of play.commands) seen.add(`${intent.kind} ${outcome}`);
  }
  return [...seen];
}
