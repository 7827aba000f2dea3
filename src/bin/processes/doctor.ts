/** `baton doctor` shows what this host can do to isolate functions, and what installs the rest. */
import type { Command } from 'commander';
import { examineHost, notIsolated, type Finding, type HostReport } from '../../sandbox/jail/host.ts';
import { Context } from '../../cli/context.ts';
import { renderTable, type Column } from '../../cli/output.ts';
import type { Terminal } from '../../cli/terminal.ts';

const COLUMNS: readonly Column<Finding>[] = [
  { title: 'CHECK', value: ({ name }) => name },
  { title: 'OK', value: ({ isOk }) => (isOk ? 'yes' : 'no') },
  { title: 'FOR', value: ({ neededFor }) => neededFor },
  { title: 'DETAIL', value: ({ detail }) => detail },
];

/** @throws BatonError if functions cannot be isolated */
export async function runDoctor(command: Command, runtime: string, terminal: Terminal): Promise<void> {
  const context = new Context(terminal, command);
  const report = await examineHost({ runtime });
  context.value(report, () => textOf(report));
  if (!report.canIsolate) throw notIsolated(report);
}

function textOf({ canIsolate, findings, remedy }: HostReport): string {
  // Where nothing could be tried, the error says it all.
  if (findings.length === 1) return '';
  const images = remedy === undefined ? '' : `; for container images: ${remedy}`;
  return (
    renderTable(findings, COLUMNS, false) + (canIsolate ? `functions can be isolated here${images}\n` : '')
  );
}
