/** `baton doctor` shows what this host can do to isolate functions, and what installs the rest. */
import type { Command } from 'commander';
import {
  examineHost,
  examineIpVersions,
  examineNetwork,
  networkFault,
  notIsolated,
  stemCellFault,
  type Finding,
  type HostOptions,
  type HostReport,
} from '../../sandbox/jail/checks/host.ts';
import { Context } from '../../cli/context.ts';
import { usage } from '../../cli/arguments/flags.ts';
import { hostWarnings } from '../../cli/warnings/host-exposure.ts';
import { isSandboxNetwork, SANDBOX_NETWORK_HINT } from '../../config/jail-network.ts';
import { renderTable, type Column } from '../../cli/terminal/output.ts';
import type { Terminal } from '../../cli/terminal/terminal.ts';

const COLUMNS: readonly Column<Finding>[] = [
  { title: 'CHECK', value: ({ name }) => name },
  { title: 'OK', value: ({ isOk }) => (isOk ? 'yes' : 'no') },
  { title: 'FOR', value: ({ neededFor }) => neededFor },
  { title: 'DETAIL', value: ({ detail }) => detail },
];

/** @throws BatonError if functions cannot be isolated, or if jails lack their network or late mounts */
export async function runDoctor(command: Command, options: HostOptions, terminal: Terminal): Promise<void> {
  const context = new Context(terminal, command);
  if (options.sandboxNetwork !== undefined && !isSandboxNetwork(options.sandboxNetwork))
    throw usage('--sandbox-network', 'not a /16 of IPv4 unicast addresses', SANDBOX_NETWORK_HINT);
  const host = await examineHost(options);
  const network = host.canIsolate ? await examineNetwork(options) : [];
  const warnings = host.canIsolate ? [await examineIpVersions()] : [];
  const report = { ...host, findings: [...host.findings, ...network, ...warnings] };
  const ofHost = await hostWarnings(context);
  context.value({ ...report, ...(ofHost.length > 0 && { warnings: ofHost }) }, () => textOf(report));
  for (const warning of ofHost) context.progress(warning);
  if (!report.canIsolate) throw notIsolated(report);
  const fault = networkFault(network) ?? stemCellFault(host);
  if (fault !== undefined) throw fault;
}

function textOf({ canIsolate, findings, remedy }: HostReport): string {
  // Where nothing could be tried, the error says it all.
  if (findings.length === 1) return '';
  const images = remedy === undefined ? '' : `; for container images: ${remedy}`;
  return (
    renderTable(findings, COLUMNS, false) + (canIsolate ? `functions can be isolated here${images}\n` : '')
  );
}
