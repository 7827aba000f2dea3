/** The adapters of a data plane whose ports belong to its host. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Listen } from '../../config/common.ts';
import type { DataPlaneFile, SharedPortsKey } from '../../config/data-plane.ts';
import type { HostListeners } from '../../data-plane/config.ts';
import { mergedExposition } from '../../lib/exposition.ts';
import { AgentPorts } from '../../os/agent-ports.ts';
import { SocketFront, type FrontOptions } from '../../proxy/server/front.ts';

/** Below Prometheus' default timeout of 10 s. */
const SCRAPE_MS = 3_000;

/** Empty: the data plane does not respond. */
async function metricsAt({ host, port }: Listen): Promise<string> {
  const request = get({ host, port, path: '/metrics', agent: false, signal: AbortSignal.timeout(SCRAPE_MS) });
  request.on('error', () => undefined);
  try {
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const body = await text(response);
    return response.statusCode === 200 ? body : '';
  } catch {
    return '';
  }
}

export class SharedPorts {
  readonly agentPorts: AgentPorts;
  readonly #id: string;
  readonly #key: SharedPortsKey;
  #siblings: SharedPortsKey['siblings'];
  readonly #hasSiblings = (): boolean => Object.keys(this.#siblings).length > 0;

  constructor(id: string, key: SharedPortsKey) {
    this.#id = id;
    this.#key = key;
    this.#siblings = key.siblings;
    this.agentPorts = new AgentPorts(key.keeper, this.#hasSiblings);
  }

  /** The number of data planes changes without a restart of those that stay. */
  onFile({ sharedPorts }: DataPlaneFile): void {
    this.#siblings = sharedPorts?.siblings ?? {};
  }

  listeners(forRelay: Partial<FrontOptions>): HostListeners {
    return {
      relay: this.#key.relay,
      relayFront: new SocketFront({
        ...forRelay,
        portSetting: 'sharedPorts.relay.port',
        shared: this.agentPorts,
      }),
      ownAdmin: this.#key.ownAdmin,
      ownAdminFront: new SocketFront({ portSetting: 'sharedPorts.ownAdmin.port' }),
      hasSiblings: this.#hasSiblings,
      metrics: () => this.#metrics(),
    };
  }

  async #metrics(): Promise<string> {
    const all = Object.entries({ [this.#id]: this.#key.ownAdmin, ...this.#siblings });
    const texts = await Promise.all(all.map(async ([id, admin]) => [id, await metricsAt(admin)] as const));
    return mergedExposition('data_plane', texts);
  }
}
