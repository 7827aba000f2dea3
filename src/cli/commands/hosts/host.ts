/**
 * `baton host list|remove|rotate-authority`: the commands that act on the whole cluster
 * (docs/operate/hosts.md).
 */
import { systemClock } from '../../../os/clock.ts';
import { ApiClient, type AuthorityState, type Host, type HostProgress } from '../../../api/client/client.ts';
import { DEFAULT_PORTS } from '../../../config/jail-network.ts';
import { BatonError, isTransient } from '../../../lib/errors.ts';
import { killWarner } from '../../../lib/holds.ts';
import { joinHostPort } from '../../../lib/host-port.ts';
import { limits } from '../../../lib/limits.ts';
import { durationText } from '../../../lib/quantities.ts';
import { Obstacle, until, type Attempt } from '../../../lib/waiting.ts';
import { Trust } from '../../../tls/trust.ts';
import type { Context } from '../../context.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import type { UserCommand } from '../../user-command.ts';
import { addLocalHostCommands } from './host-local.ts';
import { AUTHORITY_HELP, REMOVE_HELP } from './host-help.ts';
import { addJoinTokenCommands } from './join-tokens.ts';
import { warnOfStranded } from '../../summary/volumes.ts';

const POLL_MS = 250;
const CALL_TIMEOUT_MS = 5_000;

function expiryText(expiresMs: number | undefined): string | undefined {
  if (expiresMs === undefined) return undefined;
  return expiresMs <= Date.now() ? 'expired' : `${ageText(expiresMs - Date.now())} left`;
}

const columns: readonly Column<Host & { readonly unreachable: true | undefined }>[] = [
  { title: 'ADDRESS', value: ({ address }) => address },
  { title: 'ROLE', value: ({ role }) => role },
  {
    title: 'STATE',
    value: ({ state, unreachable }) => (unreachable && state === 'active' ? 'unreachable' : state),
  },
  {
    title: 'AGENT',
    value: ({ live, duplicated }) => (duplicated === true ? 'duplicated' : live ? 'live' : 'down'),
  },
  { title: 'VERSION', value: ({ version }) => version || undefined },
  { title: 'CERTIFICATES', value: ({ certificateExpiresMs }) => expiryText(certificateExpiresMs) },
  { title: 'PROCESSES', value: ({ processes }) => processes.join(',') },
];

/** Each is shown if a host has a value. */
const RARE_COLUMNS: readonly Column<Host>[] = [
  { title: 'PUBLIC ADDRESS', value: ({ publicAddress }) => publicAddress },
  { title: 'EPHEMERAL', value: ({ ephemeralMs }) => ephemeralMs && durationText(ephemeralMs) },
];

export function addHostCommands(program: UserCommand): void {
  const host = program
    .command('host')
    .description('create a cluster of hosts, and add, remove and upgrade them');
  addLocalHostCommands(host);
  addJoinTokenCommands(host);
  host.command('list').alias('ls').description('list the hosts of the cluster').runs(list);
  host
    .command('remove')
    .description('drain a host, remove it from the cluster and revoke its credentials')
    .addHelpText('after', REMOVE_HELP)
    .argument('<address>', 'address of the host, as in baton host list')
    .option('--force', 'do not drain its worker')
    .runs((context, address: string, { force = false }: { force?: boolean }) =>
      remove(context, address, force),
    );
  host
    .command('rotate-authority')
    .description('replace the cluster CA without downtime')
    .addHelpText('after', AUTHORITY_HELP)
    .runs(rotateAuthority);
}

async function list(context: Context): Promise<void> {
  const reply = await context.withClient(async (client) => {
    const [hosts, workers] = [await client.call('listHosts', {}), await client.call('listWorkers', {})];
    const closed = new Set(workers.rows.flatMap(({ id, state }) => (state === 'unreachable' ? [id] : [])));
    const rows = hosts.rows.map((row) => ({
      ...row,
      unreachable: row.processes.some((id) => closed.has(id)) || undefined,
    }));
    return { ...hosts, rows };
  });
  if (context.isStructured) return context.value(reply, () => '');
  const rare = RARE_COLUMNS.filter((column) => reply.rows.some((row) => column.value(row) !== undefined));
  context.rows(reply.rows, [...columns, ...rare], 'no hosts');
  for (const { address, waitsFor, duplicated, unreachable } of reply.rows) {
    if (unreachable === true)
      context.progress(`${address}: data planes cannot connect to its worker; baton status has the cause`);
    if (waitsFor !== '') context.progress(`${address}: waiting for ${waitsFor}`);
    if (duplicated === true)
      context.progress(
        `${address}: two machines run as this host, and their workers end each other; on the copy, run baton host leave --force`,
      );
  }
  const { authority } = reply;
  if (authority !== undefined && authority.phase !== 'stable') context.progress(authorityLine(authority));
}

/**
 * Polls until `lineOf` is undefined, and prints each new line. The leader completes the change, so an
 * election or a restarting replica only delays the next reply.
 * @param mayTakeLong false: the wait ends if its line does not change. So does the wait for a cluster that
 *   does not respond
 */
function follow<State extends object>(
  { progress }: Context,
  first: State,
  read: () => Promise<State>,
  lineOf: (state: State) => string | undefined,
  mayTakeLong: (state: State) => boolean = () => true,
): Promise<State> {
  let [isFirst, failures, shown, sinceMs] = [true, 0, '', systemClock.now()];
  const attempt = async (): Promise<Attempt<State>> => {
    const before = shown;
    try {
      const state = isFirst ? first : await read();
      [isFirst, failures] = [false, 0];
      const line = lineOf(state);
      if (line === undefined) return state;
      shown = line || shown;
      if (mayTakeLong(state)) sinceMs = systemClock.now();
    } catch (error) {
      if (!isTransient(error)) throw error;
      if (++failures > 2)
        shown = 'waiting for the cluster to respond; the change continues without this command';
    }
    if (shown !== before) sinceMs = systemClock.now();
    if (systemClock.now() - sinceMs < limits.hostHealthMs) return new Obstacle(shown);
    throw new BatonError('timeout', `no progress for ${limits.hostHealthMs / 1_000} s: ${shown}`, {
      hint: 'start the hosts that are down, and repeat the command; if they are lost, see docs/operate/backup.md#disaster-recovery',
    });
  };
  return until(systemClock, attempt, { everyMs: POLL_MS, progress });
}

async function remove(context: Context, address: string, force: boolean): Promise<void> {
  const { replica } = await context.withClient(async (client) => {
    const host = (await client.call('listHosts', {})).rows.find((row) => row.address === address);
    await warnOfStranded(context, client, host?.processes ?? []);
    const begun = await client.call('removeHost', { address, force });
    const others = clientOfOthers(context, begun);
    const ask = (at: ApiClient): Promise<HostProgress> =>
      at.call('getRemoval', { receipt: begun.receipt }, CALL_TIMEOUT_MS);
    let clients = others === undefined ? [client] : [client, others];
    const read = (): Promise<HostProgress> => {
      const [first = client, second] = clients;
      return ask(first).catch((error: unknown) => {
        if (second === undefined) throw error;
        clients = [second, first];
        return ask(second).catch((later: unknown) => Promise.reject(isTransient(error) ? error : later));
      });
    };
    const warnOfKills = killWarner(context.progress);
    const lineOf = ({ done, state, waitsFor, killed }: HostProgress): string | undefined => {
      warnOfKills(killed);
      return done ? undefined : waitsFor && `${address}: ${state}, waiting for ${waitsFor}`;
    };
    return follow(context, begun, read, lineOf, ({ live }) => live === true).finally(() => others?.close());
  });
  context.value({ address, removed: true }, () => `${address} removed\n`);
  if (replica)
    context.progress(
      'it held the keys of the authority and of secrets; if you do not trust it, run baton host rotate-authority and baton secret rotate-key',
    );
}

/** The command may have only the removed host's replica to call, and only its certificate to show. */
function clientOfOthers(context: Context, { replicas }: HostProgress): ApiClient | undefined {
  const authorities = context.identity()?.authorities;
  if (authorities === undefined || replicas.length === 0) return undefined;
  return new ApiClient({
    servers: replicas.map((address) => joinHostPort(address, DEFAULT_PORTS.grpc)),
    token: undefined,
    identity: new Trust(authorities),
    timeoutMs: CALL_TIMEOUT_MS,
  });
}

const PHASES: Readonly<Record<string, string>> = {
  trusting: 'step 1 of 3, hosts add the new authority',
  issuing: 'step 2 of 3, hosts get new certificates',
  dropping: 'step 3 of 3, hosts drop the old authority',
};

const authorityLine = ({ phase, waitsFor }: AuthorityState): string =>
  `authority: ${PHASES[phase] ?? phase}; waiting for ${waitsFor}`;

async function rotateAuthority(context: Context): Promise<void> {
  const { fingerprint, expiresMs } = await context.withClient(async (client) => {
    const begun = await client.call('rotateAuthority', {});
    const read = async (): Promise<AuthorityState> =>
      (await client.call('listHosts', {}, CALL_TIMEOUT_MS)).authority ?? begun;
    return follow(context, begun, read, (state) =>
      state.phase === 'stable' ? undefined : authorityLine(state),
    );
  });
  context.value({ fingerprint, expiresMs }, () => `the authority is now ${fingerprint}\n`);
  context.progress(
    'earlier join tokens are void; callers and logins keep working, and trust the old authority until they get the new one',
  );
}
