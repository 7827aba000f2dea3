/**
 * The disk of one host is full, and stays so.
 *
 *   deploy   deployments succeed from 10 s after the fault on
 *   fetched  the repaired replica fetches their artifacts
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord, stateDirectory } from '../../src/hosting/host/paths.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import type { HostPlay, Scene, Span } from '../hosts/play.ts';
import { judgeDeployments } from '../verifiers/hosts.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const ROUNDS = 5;
const DEPLOY_AFTER_MS = 10_000;
const FETCHING = { everyMs: 200, timeoutMs: 15_000 } as const;

export async function fillDisks(play: HostPlay): Promise<Record<string, Verdict>> {
  const { stage } = play;
  const { chronicle, testbed } = stage;
  const behind: string[] = [];
  const strike = async ({ victim, target, traffic }: Scene): Promise<Span> => {
    await traffic.beginLongWork();
    const over = chronicle.fault('host-full', target);
    const fromMs = chronicle.now();
    traffic.watchLongWork(fromMs, false);
    await fill(victim);
    await stage.pause(fromMs + DEPLOY_AFTER_MS - chronicle.now());
    const before = artifactsOf(...testbed.hosts);
    for (let count = 0; count < 2; count++) {
      // Its processes may have freed some blocks.
      await fill(victim);
      await traffic.deploy();
    }
    const deployed = artifactsOf(...testbed.hosts).filter((name) => !before.includes(name));
    const toMs = chronicle.now();
    await victim.shell(`rm ${fillerOf(victim)} ${fillerOf(victim)}.rest`);
    over('a write failed for lack of space');
    const hasAll = (): boolean => deployed.every((name) => artifactsOf(victim).includes(name));
    if (deployed.length === 0 || !(await holdsWithin(systemClock, hasAll, FETCHING)))
      behind.push(`${target} lacks the deployed artifacts`);
    return { fromMs, toMs };
  };
  await play.repeat(ROUNDS, ['leader', 'follower'], (aim) => play.round(aim, strike));
  return {
    deploy: judgeDeployments(play.rounds),
    fetched: verdict(
      behind,
      `each replica had the missed artifacts within ${FETCHING.timeoutMs} ms of its repair`,
    ),
  };
}

const fillerOf = ({ installation }: HostMachine): string => shellWord(join(installation.dir, 'filler'));

/** Allocated blocks take no memory. Rejects unless the disk is then full. */
async function fill(host: HostMachine): Promise<void> {
  await host.shell(`touch ${fillerOf(host)}.rest
    fallocate --length 8G ${fillerOf(host)} 2>/dev/null || true
    (LC_ALL=C head -c 64M /dev/zero 2>&1 >>${fillerOf(host)}.rest || true) | grep 'No space left'`);
}

function artifactsOf(...hosts: readonly HostMachine[]): string[] {
  return hosts
    .flatMap((host) =>
      readdirSync(
        host.fromOutside(join(stateDirectory(host.installation.paths, 'control-plane'), 'artifacts')),
      ),
    )
    .filter((name) => !name.includes('.'));
}
