/**
 * Power losses at seeded moments: in turn soon after a deployment, and during one.
 *
 * In each of ten faults, one host or all lose power, up to 7 s after the deployment, and boot at once. The
 * row `GET page` of the report calls a program that serves a file of the deployment.
 *
 *   lost  afterwards, a new sandbox on each worker serves the last acknowledged deployment, or a later one
 */
import { explain } from '../../src/lib/errors.ts';
import { cutPower } from '../faults/hosts.ts';
import { Page } from '../hosts/page.ts';
import type { HostPlay } from '../hosts/play.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const ROUNDS = 10;
/** ext4 commits names within 5 s, and writes the data of files after 30 s or more. */
const LATEST_MS = 7_000;
const OFF_MS = 1_000;

export async function losePower(play: HostPlay): Promise<Record<string, Verdict>> {
  const { stage, random, functions, rounds } = play;
  const { chronicle, testbed } = stage;
  const page = new Page(stage);
  const beganMs = chronicle.now();
  await page.deploy();
  const deployMs = chronicle.now() - beganMs;
  const lost: string[] = [];
  await play.repeat(ROUNDS, ['leader', 'follower', 'all'], async (aim) => {
    await play.round(aim, async ({ victim, target, traffic }) => {
      traffic.repeat('GET page', 4, (via) => page.read(via));
      if (rounds.length % 2 === 0) {
        await functions.confineTo([victim]);
        await page.deploy();
        await functions.confineTo(testbed.hosts);
        await stage.pause(random.float() ** 2 * LATEST_MS);
        await traffic.beginLongWork();
      } else {
        await traffic.beginLongWork();
        const outcome = page.deploy().then(() => '', explain);
        void traffic.observe('deploy', chronicle.now(), outcome);
        // In the first part, the command line only starts and packages.
        await stage.pause((0.4 + 0.6 * random.float()) * deployMs);
      }
      const over = chronicle.fault('host-power', target);
      const fromMs = chronicle.now();
      traffic.watchLongWork(fromMs, false);
      const repair = await cutPower(aim === 'all' ? testbed.hosts : [victim]);
      await stage.pause(OFF_MS);
      const toMs = chronicle.now();
      over(await repair());
      return { fromMs, toMs };
    });
    for (const host of testbed.hosts) {
      await functions.confineTo([host]);
      const failure = await page.readStored(host);
      if (failure !== '') lost.push(`after fault ${rounds.length}, on host ${host.name}: ${failure}`);
    }
  });
  return { lost: verdict(lost, 'after each fault, every worker served the last acknowledged deployment') };
}
