/**
 * Damages the files of one process: it is ended, one file is damaged, and it is started and must use its
 * files.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { BatonError, explain } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { pick } from '../draw.ts';
import { missingOf } from '../hosts/stage.ts';
import { canSuffer, contentOf, DAMAGES, filesByKind, inflict, type Damage } from './files.ts';
import type { Row } from './outcomes.ts';
import type { Role, Scene } from './role.ts';
import type { Ending } from './victim.ts';

/** For a process to repair itself. */
const REPAIR_MS = 40_000;
/** A restart alone can cause a short problem, so a command is followed only after this time. */
const NAMED_MS = 15_000;
const POLL_MS = 150;
/** A process may write a file only some time after its start. */
const WRITE_MS = 2_000;
const ATTEMPTS = 3;
const COMMAND = /\brun ((?:rm|mv) [^\n",;]+)/;

export interface Plan {
  readonly kind: string;
  readonly damage: Damage;
  /** After which such a file exists. */
  readonly endings: readonly Ending[];
}

type Result = Pick<Row, 'outcome' | 'detail'>;

interface DamagedFile {
  readonly kind: string;
  readonly path: string;
  readonly intact: Buffer;
  readonly damaged: Buffer | undefined;
}

export class Rounds {
  readonly #scene: Scene;
  readonly #role: Role;
  #hints = '';
  #harmless: DamagedFile | undefined;

  constructor(scene: Scene, role: Role) {
    this.#scene = scene;
    this.#role = role;
  }

  /** Takes the kinds of files from the process' directory. */
  async survey(): Promise<Plan[]> {
    const { stage, victim } = this.#scene;
    const plans = new Map<string, Plan>();
    await this.#demandWorking();
    for (const ending of this.#role.endings) {
      await stage.pause(WRITE_MS);
      for (const [kind, paths] of await this.#filesAfter(ending))
        for (const damage of DAMAGES.filter((one) => paths.some((path) => canSuffer(path, one)))) {
          const endings = [...(plans.get(kind + damage)?.endings ?? []), ending];
          plans.set(kind + damage, { kind, damage, endings });
        }
      await victim.start();
      await this.#demandWorking();
    }
    return [...plans.values()].sort((a, b) => a.kind.localeCompare(b.kind));
  }

  /** The process works afterwards. */
  async play(plan: Plan, random: Prng): Promise<Result & Pick<Row, 'evidence'>> {
    const { victim } = this.#scene;
    const found = await this.#endWithFile(plan, random);
    if (found === undefined)
      return { outcome: 'absent', evidence: 'no damage', detail: 'the file was temporary' };
    const { path, ending } = found;
    const intact = readFileSync(path);
    const evidence = `${ending}, ${inflict(path, plan.damage, random)}`;
    const damaged = contentOf(path);
    await victim.start();
    const result = await this.#awaitRepair(plan.kind);
    if (result !== undefined) return { evidence, ...result };
    const isReplaced = !isDeepStrictEqual(contentOf(path), damaged) || victim.log.includes('is damaged');
    if (!isReplaced) this.#harmless = { kind: plan.kind, path, intact, damaged };
    return { evidence, outcome: isReplaced ? 'repaired' : 'harmless', detail: '' };
  }

  /** @returns the lasting failure at the other hosts, or an empty text */
  spread(): Promise<string> {
    return this.#failureOf(async () => (await this.#role.probeOthers?.()) ?? '');
  }

  /** Otherwise the next row would have two damaged files. */
  #undoHarmless(): void {
    if (this.#harmless === undefined) return;
    const { kind, path, intact, damaged } = this.#harmless;
    this.#harmless = undefined;
    const hasSuccessor = damaged === undefined && filesByKind(this.#scene.victim.directory).has(kind);
    if (!hasSuccessor && existsSync(dirname(path)) && isDeepStrictEqual(contentOf(path), damaged))
      writeFileSync(path, intact);
  }

  async #filesAfter(ending: Ending): Promise<Map<string, string[]>> {
    await this.#scene.victim.end(ending);
    this.#undoHarmless();
    await this.#role.arrange?.();
    return filesByKind(this.#scene.victim.directory);
  }

  /** Undefined: the process runs, and has had no such file after several restarts. */
  async #endWithFile(
    { kind, damage, endings }: Plan,
    random: Prng,
  ): Promise<{ path: string; ending: Ending } | undefined> {
    const { stage, victim } = this.#scene;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const ending = pick(random, attempt === 0 ? endings : endings.slice(-1));
      const paths =
        (await this.#filesAfter(ending)).get(kind)?.filter((path) => canSuffer(path, damage)) ?? [];
      if (paths.length > 0) return { ending, path: pick(random, paths.sort()) };
      await victim.start();
      await this.#demandWorking();
      await stage.pause(attempt * WRITE_MS);
    }
    return undefined;
  }

  /** Undefined: the process needed no help. */
  async #awaitRepair(kind: string): Promise<Result | undefined> {
    const { victim } = this.#scene;
    const isException = (failure: string): boolean => this.#role.isException?.(kind, failure) === true;
    const command = (): string | undefined => COMMAND.exec(`${victim.log}\n${this.#hints}`)?.[1];
    const failure = await this.#failureOf(
      () => this.#probe(),
      (found, ms) => isException(found) || (ms > NAMED_MS && command() !== undefined),
    );
    if (failure === '') return undefined;
    const named = isException(failure) ? undefined : command();
    await this.spread();
    if (named !== undefined) {
      await victim.repair(named);
      if ((await this.#failureOf(() => this.#probe())) === '') return { outcome: 'named', detail: named };
    }
    await victim.repair((isException(failure) && this.#role.reset) || 'rm -rf --one-file-system ./*');
    await this.#demandWorking();
    return { outcome: isException(failure) ? 'exception' : 'FAILED', detail: failure };
  }

  async #probe(): Promise<string> {
    const { stage, victim } = this.#scene;
    const status = await stage.api.call('getStatus', { brief: true });
    const { queue, problems } = status;
    this.#hints = [queue, ...problems].map((one) => one?.hint).join('\n');
    const missing = missingOf(victim.host, status);
    if (missing.length > 0) return `${missing.join(', ')} takes no part`;
    // The report of a loss outlasts its repair, and the probe finds lost calls itself.
    const isQueueBad = queue?.isProblem === true && queue.state !== 'rewound';
    return (await this.#role.probe()) || (isQueueBad ? queue.message : '');
  }

  async #demandWorking(): Promise<void> {
    const failure = (await this.#failureOf(() => this.#probe())) || (await this.spread());
    if (failure !== '')
      throw new BatonError('unavailable', `${this.#scene.victim.unit} fails with intact files: ${failure}`);
  }

  /** Repeats the probe until it succeeds. @returns its last failure, or an empty text */
  async #failureOf(
    probe: () => Promise<string>,
    isFinal?: (failure: string, ms: number) => boolean,
  ): Promise<string> {
    const { stage } = this.#scene;
    const beganMs = stage.chronicle.now();
    for (;;) {
      const failure = await probe().catch(explain);
      const ms = stage.chronicle.now() - beganMs;
      if (failure === '' || ms > REPAIR_MS || isFinal?.(failure, ms) === true) return failure;
      await stage.pause(POLL_MS);
    }
  }
}
