/** Checks the journal of release commands against the answers to their deployments. */
import { verdict, type Verdict } from './verdict.ts';

/** One line of the journal. A command writes `begin`, any number of `tick`, and `end`. */
export interface ReleaseLine {
  readonly event: string;
  readonly deployment: number;
}

export function judgeReleases(
  journal: readonly ReleaseLine[],
  acknowledged: readonly number[],
): Record<'once' | 'apart' | 'ran', Verdict> {
  const [begun, ended] = [new Set<number>(), new Set<number>()];
  const repeated: string[] = [];
  const overlaps = new Set<string>();
  let latest = 0;
  for (const { event, deployment } of journal) {
    if (event === 'begin') {
      if (begun.has(deployment)) repeated.push(`the command of deployment ${deployment} began again`);
      begun.add(deployment);
      latest = deployment;
    }
    if (deployment !== latest)
      overlaps.add(`the commands of deployments ${deployment} and ${latest} overlap`);
    if (event === 'end') ended.add(deployment);
  }
  const skipped = acknowledged
    .filter((deployment) => !ended.has(deployment))
    .map((deployment) => `deployment ${deployment} was acknowledged, and its command has not finished`);
  return {
    once: verdict(repeated, `${begun.size} release commands, each begun once`),
    apart: verdict([...overlaps], 'none beside another'),
    ran: verdict(
      acknowledged.length === 0 ? ['no deployment was acknowledged'] : skipped,
      `${acknowledged.length} acknowledged deployments, each after its command`,
    ),
  };
}
