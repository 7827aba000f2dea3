/** The cluster that a command uses, and the format of its output. */
import { existsSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Command } from 'commander';
import { clientIdentity } from '../../cluster/local/certificates.ts';
import { ApiClient } from '../api/client/client.ts';
import { CLUSTER_FILE, loadLocalCluster, type LocalCluster } from '../config/cluster.ts';
import { BatonError } from '../lib/errors.ts';
import { filesIn } from '../tls/files.ts';
import { Identity } from '../tls/identity.ts';
import { findAbove } from './ancestors.ts';
import { usage } from './flags.ts';
import { OUTPUT_FORMATS, printRows, printValue, type Column, type OutputFormat } from './output.ts';
import { Layout } from './summary/layout.ts';
import type { Terminal } from './terminal.ts';

const DEFAULT_DIRECTORY = '.baton';
const CALL_TIMEOUT_MS = 60_000;

interface GlobalFlags {
  readonly dir?: string;
  readonly server?: readonly string[];
  readonly token?: string;
  readonly certs?: string;
  readonly output?: string;
  readonly json?: boolean;
}

export class Context {
  readonly terminal: Terminal;
  /** Parsed first, so that a mistyped format is reported before the command changes anything. */
  readonly format: OutputFormat;
  readonly #flags: GlobalFlags;

  constructor(terminal: Terminal, command: Command) {
    this.terminal = terminal;
    this.#flags = command.optsWithGlobals<GlobalFlags>();
    this.format = formatOf(this.#flags);
  }

  /** Without a flag or variable: the nearest `.baton`, here or above. */
  get directory(): string {
    return this.#flags.dir ?? process.env['BATON_DIR'] ?? clusterAbove() ?? DEFAULT_DIRECTORY;
  }

  /** Whether the directory was found above the working directory. */
  get isAbove(): boolean {
    return (
      (this.#flags.dir ?? process.env['BATON_DIR']) === undefined && this.directory !== DEFAULT_DIRECTORY
    );
  }

  get token(): string | undefined {
    return this.#flags.token ?? process.env['BATON_TOKEN'];
  }

  progress = (line: string): void => this.terminal.err(`${line}\n`);

  /** For commands that start and stop processes on this machine. */
  demandLocal(): void {
    if (this.#flags.server === undefined) return;
    throw usage(
      '--server',
      'this command works on a local cluster only',
      'remove it; use --dir to select a local cluster',
    );
  }

  /** Undefined if --server names another cluster. @throws BatonError `not-found` if there is no local cluster */
  localCluster(): LocalCluster | undefined {
    if (this.#flags.server !== undefined) return undefined;
    if (existsSync(join(this.directory, CLUSTER_FILE))) return loadLocalCluster(this.directory);
    const shown = this.directory === DEFAULT_DIRECTORY ? './.baton or above' : this.directory;
    throw new BatonError('not-found', `no cluster in ${shown}`, {
      hint: 'start one with baton up, or select one with --dir, BATON_DIR or --server',
    });
  }

  /** Undefined: the cluster has no TLS. A local cluster has its own certificates, whatever the variable says. */
  identity(): Identity | undefined {
    const cluster = this.localCluster();
    if (cluster !== undefined && this.#flags.certs === undefined)
      return clientIdentity(this.directory, cluster);
    const directory = this.#flags.certs ?? process.env['BATON_CERTS'] ?? '';
    return directory === '' ? undefined : new Identity(filesIn(directory));
  }

  /** @param replica call this replica; for a local cluster only */
  client(replica?: string): ApiClient {
    const cluster = this.localCluster();
    return new ApiClient({
      servers: cluster === undefined ? this.#servers(replica) : localServers(cluster, replica),
      token: this.token ?? cluster?.tokens.api,
      identity: this.identity(),
      timeoutMs: CALL_TIMEOUT_MS,
    });
  }

  #servers(replica: string | undefined): readonly string[] {
    if (replica !== undefined)
      throw usage(
        '--replica',
        'works on a local cluster only',
        'pass the address of the replica to --server instead',
      );
    const servers = this.#flags.server ?? [];
    for (const server of servers) {
      if (!/^.+:\d{1,5}$/.test(server))
        throw usage(
          '--server',
          `${JSON.stringify(server)} is not HOST:PORT`,
          'give the gRPC address of a replica',
        );
    }
    return servers;
  }

  /** Opens a client, runs `work` with it and closes it. */
  async withClient<T>(work: (client: ApiClient) => Promise<T>, replica?: string): Promise<T> {
    const client = this.client(replica);
    try {
      return await work(client);
    } finally {
      client.close();
    }
  }

  rows<Row>(rows: readonly Row[], columns: readonly Column<Row>[], emptyLine: string): void {
    printRows(this.terminal, this.format, rows, columns, emptyLine);
  }

  /** Prints the value as JSON or YAML, or as the given text. */
  value(value: unknown, text: () => string): void {
    if (this.format === 'json' || this.format === 'yaml') printValue(this.terminal, this.format, value);
    else this.terminal.out(text());
  }

  /** Like {@link value}, but prints the summary instead of the text at a terminal. */
  summary(value: unknown, text: () => string, summary: (layout: Layout) => string): void {
    const { screen } = this.terminal;
    this.value(
      value,
      screen === undefined ? text : () => summary(new Layout(screen, this.format === 'wide')),
    );
  }
}

/** Another user's cluster does not count: its file would decide whom this user's functions and tokens go to. */
function clusterAbove(): string | undefined {
  const found = findAbove((directory) => {
    const file = join(directory, DEFAULT_DIRECTORY, CLUSTER_FILE);
    return existsSync(file) && statSync(file).uid === process.getuid?.() ? dirname(file) : undefined;
  });
  return found === undefined ? undefined : relative('.', found);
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
