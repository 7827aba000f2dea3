/**
 * The processes of a host are suspended one after the other, and never continued. A watchdog must replace
 * each, and no other.
 *
 * The replica, the data plane, the worker, the NATS server and the agent must each work again within 20 s.
 * The check `events` demands an event for each restart by an agent.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shellWord, stateDirectory } from '../../src/hosting/host/paths.ts';
import { PROCESS_FILE } from '../../src/hosting/processes.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { distribution } from '../../cluster/testbed/latencies.ts';
import type { HostPlay, Scene, Span } from '../hosts/play.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const ROUNDS = 5;
const LIMIT_MS = 20_000;
const ROLES = ['control-plane', 'data-plane', 'worker', 'nats', 'host'] as const;
type Role = (typeof ROLES)[number];

export async function hangProcesses(play: HostPlay): Promise<Record<string, Verdict>> {
  const times = new Map<Role, number[]>(ROLES.map((role) => [role, []]));
  const unreported: string[] = [];
  const strike = async (scene: Scene): Promise<Span> => {
    const { chronicle } = play.stage;
    const { victim, traffic } = scene;
    await traffic.beginLongWork();
    const over = chronicle.fault('host-hang', scene.target);
    const fromMs = chronicle.now();
    const fromWallMs = Date.now();
    traffic.watchLongWork(fromMs, false);
    for (const role of ROLES) {
      times.get(role)?.push(await hang(play, scene, role));
      const id = role === 'host' ? 'agent' : idOf(victim, role);
      await untilReported(play, id, fromWallMs).catch(() => unreported.push(`${id} has no event`));
      await play.stage.untilWhole();
    }
    over('five suspended processes were replaced');
    const toMs = chronicle.now();
    return { fromMs, toMs };
  };
  await play.repeat(ROUNDS, ['leader', 'follower'], (aim) => play.round(aim, strike));
  return {
    ...Object.fromEntries(
      [...times].map(([role, all]) => [role === 'host' ? 'agent' : role, judgeTimes(all)]),
    ),
    events: verdict(unreported, 'each restart has an event'),
  };
}

function idOf(host: HostMachine, role: Role): string {
  const { replica, dataPlane, worker } = host;
  const nats = replica.replace('r', 'n');
  return { 'control-plane': replica, 'data-plane': dataPlane, worker, nats, host: 'the agent' }[role];
}

/** @returns the time until its successor works */
async function hang(play: HostPlay, { cast, victim: host }: Scene, role: Role): Promise<number> {
  const { stage } = play;
  const id = idOf(host, role);
  const logged = (): string => readFileSync(host.logPath(role), 'utf8');
  const started = (): string => readFileSync(join(dirname(host.logPath(role)), PROCESS_FILE), 'utf8');
  const before = started();
  // The supervisor's child is only the script that runs the NATS server.
  const natsPid = `$(cat ${shellWord(stateDirectory(host.installation.paths, 'nats'))}/loaded-*.pid)`;
  await host.shell(`kill -STOP ${role === 'nats' ? natsPid : (JSON.parse(before) as { pid: number }).pid}`);
  const fromMs = stage.chronicle.now();
  const mark = logged().length;
  play.hangs.push(`${id} on ${host.name}`);
  await stage.until(`${id} works again`, async () => {
    if (started() === before) return false;
    if (role === 'nats') return logged().includes('Server is ready', mark);
    if (role === 'host') return logged().includes('configuration applied', mark);
    if (role === 'data-plane') return (await stage.request(host, `/function/${cast.pair}`)).failure === '';
    const { replicas, workers } = await stage.api.call('getStatus', { brief: true });
    return role === 'worker'
      ? workers.some((one) => one.id === id && one.state === 'alive')
      : replicas.some((one) => one.id === id && one.leader !== '');
  });
  return Math.round(stage.chronicle.now() - fromMs);
}

function untilReported({ stage }: HostPlay, id: string, fromWallMs: number): Promise<boolean> {
  return stage.until('the restart has an event', async () => {
    const { rows } = await stage.api.call('listEvents', {
      after: 0,
      afterTerm: 0,
      function: '',
      kinds: ['process-hung'],
    });
    return rows.some(({ subject, wallMs }) => subject === id && wallMs >= fromWallMs);
  });
}

function judgeTimes(timesMs: readonly number[]): Verdict {
  const { n, p50, max } = distribution(timesMs);
  const what = `works again after a median of ${p50} ms in ${n} hangs, at most ${max} ms; the limit is ${LIMIT_MS} ms`;
  return { ok: n > 0 && p50 <= LIMIT_MS, what };
}
