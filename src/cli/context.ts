/** The cluster that a command uses, and the format of its output. */
import { accessSync, constants, existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { clientIdentity } from '../hosting/local/certificates.ts';
import { sudoBaton } from '../hosting/local/sudo.ts';
import { backgroundClock } from '../os/clock.ts';
import { ApiClient, type ReplyOf, type RequestOf, type UnaryMethod } from '../api/client/client.ts';
import { CLUSTER_FILE, loadLocalCluster, type LocalCluster } from '../config/cluster.ts';
import { readTextFile } from '../config/text.ts';
import { BatonError } from '../lib/errors.ts';
import { within } from '../lib/waiting.ts';
import type { ClientTls } from '../tls/trust.ts';
import { usage } from './arguments/flags.ts';
import { LastWarnings } from './terminal/last-warnings.ts';
import {
  escaping,
  jsonText,
  OUTPUT_FORMATS,
  renderTable,
  yamlText,
  type Column,
  type OutputFormat,
} from './terminal/output.ts';
import { refresh, tlsOf, withContextHint } from './connection/saved-context.ts';
import { Layout } from './summary/layout.ts';
import {
  clusterAbove,
  contextForTls,
  DEFAULT_DIRECTORY,
  givenDirectory,
  localTokenFor,
  selectTarget,
  variable,
  withDevFlag,
  type ContextTarget,
  type Target,
  type TargetFlags,
} from './connection/target.ts';
import { printable, type Terminal } from './terminal/terminal.ts';

const CALL_TIMEOUT_MS = 60_000;
/** The longest that a command waits for the cluster's description after its own calls. */
const DESCRIPTION_MS = 2_000;

interface Connection {
  readonly client: ApiClient;
  readonly close: () => Promise<void>;
}

interface GlobalFlags extends TargetFlags {
  readonly token?: string;
  readonly certs?: string;
  readonly output?: string;
  readonly json?: boolean;
}

export class Context {
  readonly terminal: Terminal;
  /** Parsed first, so that a mistyped format is reported before the command changes anything. */
  readonly format: OutputFormat;
  readonly flags: GlobalFlags;
  /** Of this program. */
  readonly version: string;
  /** The artifacts that this command has deployed, by digest. */
  readonly uploads: Map<string, { readonly sentBytes: number; readonly totalBytes: number }> = new Map();
  readonly warnings: LastWarnings;
  readonly #printedOnce = new Set<string>();
  #selected: Target | undefined;
  #local: { readonly text: string; readonly cluster: LocalCluster } | undefined;
  #isRefreshed = false;
  #isNamed = false;
  #order: { begun?: Promise<number | undefined> } | undefined;
  #begunAt: number | undefined;
  /** Within {@link sharingClients}: the open clients, by replica. */
  #shared: Map<string | undefined, Promise<Connection>> | undefined;

  constructor(terminal: Terminal, command: Command) {
    this.terminal = terminal;
    this.warnings = new LastWarnings(terminal);
    this.flags = command.optsWithGlobals<GlobalFlags>();
    this.version = command.parent?.version() ?? '';
    this.format = formatOf(this.flags);
  }

  /** Selected on first use, so that a command without a cluster reads no file. */
  get #target(): Target {
    if (this.#selected !== undefined) return this.#selected;
    const target = selectTarget(this.flags);
    const { context } = this.flags;
    const isIgnored =
      target.kind === 'context' ? target.saved.name !== context : this.flags.server === undefined;
    if (context === undefined || !isIgnored) return (this.#selected = target);
    const ofDirectory = this.flags.dir === undefined ? 'BATON_DIR' : '--dir';
    const source = 'servers' in target ? target.source : ofDirectory;
    const fix = source === '--dir' ? 'omit --dir' : `run unset ${source}`;
    throw usage('--context', `${source} selects a cluster too`, `${fix}, or omit --context`);
  }

  /** Without a flag or variable: the nearest `.baton`, here or above. */
  get directory(): string {
    return givenDirectory(this.flags) ?? clusterAbove() ?? DEFAULT_DIRECTORY;
  }

  /** Whether the directory was found above the working directory. */
  get isAbove(): boolean {
    return givenDirectory(this.flags) === undefined && this.directory !== DEFAULT_DIRECTORY;
  }

  /** This command's arguments, with the directory, because sudo drops BATON_DIR. */
  get argsForSudo(): string[] {
    const directory = this.flags.dir === undefined ? ['--dir', resolve(this.directory)] : [];
    return [...directory, ...process.argv.slice(2)];
  }

  /** The token of the flag or the variable. It selects no cluster. */
  get givenToken(): string | undefined {
    return this.flags.token ?? variable('BATON_TOKEN');
  }

  /** The token of the flag or the variable, or else the selected cluster's own. */
  get token(): string | undefined {
    const target = this.#target;
    const given = this.givenToken;
    if (target.kind === 'dev') return this.flags.token ?? target.token;
    if (target.kind === 'context')
      return given ?? target.saved.token ?? localTokenFor(this.flags, target.saved.servers);
    if (target.kind === 'servers') return given ?? localTokenFor(this.flags, target.servers);
    // A BATON_TOKEN that is not a named token is a root token: this cluster's, or that of another one.
    if (this.flags.token !== undefined || given?.startsWith('baton_') === true) return given;
    return this.localCluster()?.tokens.api ?? given;
  }

  /** Adds `--dev` to the commands that a text suggests, if this command has it. */
  withTarget = (text: string): string => (this.flags.dev ? withDevFlag(text) : text);

  progress = (line: string): void => {
    if (!this.warnings.hold(line)) this.terminal.err(`${this.withTarget(line)}\n`);
  };

  progressOnce(line: string): void {
    if (!this.#printedOnce.has(line)) this.progress(line);
    this.#printedOnce.add(line);
  }

  /**
   * For commands that start and stop processes on this machine. They use the directory, whatever the default
   * context is.
   */
  demandLocal(): void {
    for (const flag of ['server', 'context', 'dev'] as const)
      if (this.flags[flag] !== undefined)
        throw usage(
          `--${flag}`,
          'this command works on a local cluster only',
          'remove it; use --dir to select a local cluster',
        );
    this.#selected = { kind: 'local', source: '--dir' };
  }

  /**
   * Undefined if servers or a context are selected.
   * @throws BatonError `not-found` if there is no local cluster
   */
  localCluster(): LocalCluster | undefined {
    if (this.#target.kind !== 'local') return undefined;
    const file = join(this.directory, CLUSTER_FILE);
    if (isDenied(file))
      throw new BatonError('forbidden', `you have no permission to read ${resolve(file)}`, {
        hint: `for a cluster of root’s, run: ${sudoBaton(this.argsForSudo)}`,
      });
    if (existsSync(file)) return this.#loadLocal();
    const shown = this.directory === DEFAULT_DIRECTORY ? './.baton or above' : this.directory;
    throw new BatonError('not-found', `no cluster in ${shown}`, {
      hint: 'start one with baton up, log in with baton login, or select one with --dir, --context or --server; --dev selects a running baton dev',
    });
  }

  /** Each client needs the file three times, and parsing it takes milliseconds. */
  #loadLocal(): LocalCluster {
    const text = readTextFile(join(this.directory, CLUSTER_FILE));
    if (this.#local?.text !== text) this.#local = { text, cluster: loadLocalCluster(this.directory) };
    return this.#local.cluster;
  }

  /** The selected cluster is the one of which this machine is a host. */
  get isOnHost(): boolean {
    return this.#target.kind === 'context' && this.#target.isOfHost;
  }

  /** The selected cluster is that of `baton dev`. */
  get isDev(): boolean {
    return this.#target.kind === 'dev';
  }

  /** A local cluster has its own certificates, whatever the variable says. */
  get #certs(): string | undefined {
    return this.flags.certs ?? (this.#target.kind === 'local' ? undefined : variable('BATON_CERTS'));
  }

  /** Undefined: the cluster has no TLS. */
  identity(): ClientTls | undefined {
    const [target, certs] = [this.#target, this.#certs];
    if (target.kind === 'dev') return undefined;
    // An empty value, as from an unset variable in a script, must not send a context's token without TLS.
    if (target.kind === 'context') return tlsOf(certs ? { certs } : target.saved);
    if (certs !== undefined) return certs === '' ? undefined : tlsOf({ certs });
    if (target.kind === 'servers') return tlsOf(contextForTls(this.flags, target.servers) ?? {});
    return clientIdentity(this.directory, this.#loadLocal());
  }

  #servers(replica: string | undefined): readonly string[] {
    const [target, cluster] = [this.#target, this.localCluster()];
    if (cluster !== undefined) return localServers(cluster, replica);
    if (replica !== undefined)
      throw usage(
        '--replica',
        'works on a local cluster only',
        'pass the address of the replica to --server instead',
      );
    return 'servers' in target ? target.servers : (target as ContextTarget).saved.servers;
  }

  /**
   * For a command that chooses the serving code. Its first request to the cluster then asks for its place in
   * the order of commands.
   */
  takeOrder(): void {
    this.#order = {};
  }

  /** The command's place in that order, for its changes of functions. Known within {@link withClient}. */
  get begunAt(): number | undefined {
    return this.#begunAt;
  }

  /**
   * Opens a client, runs `work` with it and closes it.
   * @param replica call this replica; for a local cluster only
   */
  async withClient<T>(work: (client: ApiClient) => Promise<T>, replica?: string): Promise<T> {
    const target = this.#target;
    const shared = this.#shared;
    const opening = shared?.get(replica) ?? this.#open(replica);
    shared?.set(replica, opening);
    const { client, close } = await opening;
    try {
      const order = this.#order;
      if (order !== undefined) this.#begunAt = await (order.begun ??= client.beginCommand());
      return await work(client);
    } catch (error) {
      if (target.kind !== 'context' || target.isOfHost) throw error;
      const override = this.flags.token === undefined ? variable('BATON_TOKEN') && 'BATON_TOKEN' : '--token';
      throw withContextHint(error, target.saved, override);
    } finally {
      if (shared === undefined) await close();
    }
  }

  /**
   * During `work`, {@link withClient} keeps its client, with its connections and the reads that it shares.
   */
  async sharingClients<T>(work: () => Promise<T>): Promise<T> {
    if (this.#shared !== undefined) return work();
    this.#shared = new Map();
    try {
      return await work();
    } finally {
      await this.renewClients();
      this.#shared = undefined;
    }
  }

  /** Closes the shared clients, so that later calls connect and read anew. */
  async renewClients(): Promise<void> {
    const all = [...(this.#shared?.values() ?? [])];
    this.#shared?.clear();
    for (const opening of all) await (await opening.catch(() => undefined))?.close();
  }

  async #open(replica: string | undefined): Promise<Connection> {
    const target = this.#target;
    const client: ApiClient = new ApiClient({
      progress: (line) => this.progress(printable(line)),
      servers: this.#servers(replica),
      token: this.token,
      identity: this.identity(),
      timeoutMs: CALL_TIMEOUT_MS,
      onChange: () => this.nameCluster(client),
    });
    if (target.kind !== 'local') await client.avoidCutOffReplica();
    const refreshed = target.kind === 'context' ? this.#refresh(target, client) : undefined;
    const close = async (): Promise<void> => {
      if (refreshed !== undefined) await within(backgroundClock, DESCRIPTION_MS, refreshed);
      client.close();
    };
    return { client, close };
  }

  /** Makes one call, with the client of {@link withClient}. */
  call<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
    return this.withClient((client) => client.call(method, request));
  }

  /**
   * One call beside the command's own, on the same connection. If it fails, or the file is read-only, the
   * context stays as it is.
   */
  async #refresh({ saved, isOfHost }: ContextTarget, client: ApiClient): Promise<void> {
    // Other certificates may verify another cluster.
    if (this.#isRefreshed || isOfHost || this.#certs !== undefined) return;
    this.#isRefreshed = true;
    await client
      .call('getCluster', {})
      .then((cluster) => refresh(saved, cluster, client))
      .catch(() => undefined);
  }

  /**
   * Prints the line that names the cluster, once. The client calls it after a change; commands that change
   * processes call it themselves.
   */
  async nameCluster(client?: ApiClient): Promise<void> {
    if (this.#isNamed) return;
    this.#isNamed = true;
    const target = this.#target;
    if (target.kind === 'context')
      return this.progress(`cluster ${target.saved.cluster} (context ${target.saved.name})`);
    if (target.kind === 'local')
      return this.progress(`cluster ${this.localCluster()?.cluster} (${printable(this.directory)})`);
    const cluster = await client?.call('getCluster', {}, DESCRIPTION_MS).catch(() => undefined);
    const servers = target.servers.join(', ');
    this.progress(
      printable(cluster === undefined ? `cluster at ${servers}` : `cluster ${cluster.name} (${servers})`),
    );
  }

  omitClusterName(): void {
    this.#isNamed = true;
  }

  /** Whether the output is JSON or YAML. */
  get isStructured(): boolean {
    return this.format === 'json' || this.format === 'yaml';
  }

  /** Prints a table. @param whole the value for JSON and YAML */
  rows<Row>(
    rows: readonly Row[],
    columns: readonly Column<Row>[],
    emptyLine: string,
    whole: unknown = rows,
  ): void {
    if (rows.length === 0 && !this.isStructured) return this.progress(emptyLine);
    const shown = this.terminal.screen === undefined ? columns : columns.map(escaping);
    this.value(whole, () => renderTable(rows, shown, this.format === 'wide'));
  }

  /** Prints the value as JSON or YAML, or as the given text. */
  value(value: unknown, text: () => string): void {
    if (!this.isStructured) return this.terminal.out(text());
    this.terminal.out(this.format === 'yaml' ? yamlText(value) : jsonText(value, 2));
  }

  /** Like {@link value}, but prints the summary instead of the text at a terminal. */
  summary(value: unknown, text: () => string, summary: (layout: Layout) => string): void {
    const { screen } = this.terminal;
    this.value(
      value,
      screen === undefined
        ? text
        : () => summary(new Layout(screen, this.format === 'wide', this.withTarget)),
    );
  }
}

function formatOf({ json, output = 'table' }: GlobalFlags): OutputFormat {
  if (json === true) return 'json';
  if (OUTPUT_FORMATS.includes(output as OutputFormat)) return output as OutputFormat;
  throw usage('-o', `${JSON.stringify(output)} is not a format`, `use ${OUTPUT_FORMATS.join(', ')}`);
}

function localServers(cluster: LocalCluster, replica: string | undefined): readonly string[] {
  const address = ({ grpc }: { grpc: number }): string => `${cluster.host}:${grpc}`;
  if (replica === undefined) return cluster.replicas.map(address);
  const chosen = cluster.replicas.find(({ id }) => id === replica);
  if (chosen === undefined) {
    const known = cluster.replicas.map(({ id }) => id).join(', ');
    throw usage('--replica', `no replica ${replica}`, `available: ${known}`);
  }
  return [address(chosen)];
}

function isDenied(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}
