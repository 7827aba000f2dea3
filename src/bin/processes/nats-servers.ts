/**
 * Follows `nats.servers` and `queue.servers` in the configuration file of a process. Most other keys need a
 * restart.
 */
import type { LinkOptions } from '../../adapters/nats/link.ts';
import { explain } from '../../lib/errors.ts';
import { PolledFiles } from '../../os/polled-files.ts';
import type { Logger } from '../../ports/system.ts';

const POLL_MS = 1_000;

type Servers = readonly string[];

interface ProcessFile {
  readonly nats: { readonly servers: Servers };
  readonly queue?: { readonly servers: Servers | undefined };
}

export type ServerLists = Readonly<Record<'bus' | 'queue', Pick<LinkOptions, 'servers' | 'onServers'>>>;

/**
 * @param first the file as the process has loaded it
 * @param onFile receives each new version of the file
 */
export function followServers<File extends ProcessFile>(
  path: string,
  first: File,
  load: (path: string) => File,
  logger: Logger,
  onFile?: (file: File) => void,
): ServerLists {
  const bus = new ServerList('nats.servers', first.nats.servers, logger);
  const queue = new ServerList('queue.servers', first.queue?.servers ?? [], logger);
  const hasOwnQueue = first.queue?.servers !== undefined;
  const apply = (): void => {
    try {
      const file = load(path);
      onFile?.(file);
      bus.set(file.nats.servers);
      if (hasOwnQueue !== (file.queue?.servers !== undefined))
        logger.warn({ file: path }, 'adding or removing the key queue.servers needs a restart');
      else queue.set(file.queue?.servers ?? []);
    } catch (error) {
      logger.warn(
        { error: explain(error) },
        'cannot reload the configuration; keeping the current NATS servers',
      );
    }
  };
  new PolledFiles([path], undefined, apply).poll(POLL_MS);
  return { bus: bus.options, queue: (hasOwnQueue ? queue : bus).options };
}

class ServerList {
  readonly options: ServerLists['bus'];
  readonly #key: string;
  readonly #logger: Logger;
  readonly #listeners = new Set<(servers: Servers) => void>();
  #servers: Servers;

  constructor(key: string, servers: Servers, logger: Logger) {
    this.#key = key;
    this.#servers = servers;
    this.#logger = logger;
    this.options = { servers, onServers: (listener) => void this.#listeners.add(listener) };
  }

  set(servers: Servers): void {
    if (servers.join() === this.#servers.join()) return;
    this.#servers = servers;
    this.#logger.info({ servers }, `${this.#key} reloaded`);
    for (const listener of this.#listeners) listener(servers);
  }
}
