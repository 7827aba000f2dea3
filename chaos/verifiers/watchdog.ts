/** The check of every scenario that runs a watchdog. */
import { verdict, type Verdict } from './verdict.ts';

/** @param hung the processes that the scenario has suspended for good, once for each time */
export function judgeWatchdog(restarted: readonly string[], hung: readonly string[] = []): Verdict {
  const wrong = [...new Set([...restarted, ...hung])].flatMap((name) => {
    const [restarts, hangs] = [restarted, hung].map((all) => all.filter((one) => one === name).length);
    return restarts === hangs ? [] : [`${name} hung ${hangs} times, and was restarted ${restarts} times`];
  });
  return verdict(
    wrong,
    `the watchdog restarted ${hung.length === 0 ? 'nothing' : 'only the hung processes'}`,
  );
}
