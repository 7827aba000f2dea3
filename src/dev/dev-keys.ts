/**
 * The cluster of `baton dev` starts empty, so each function with `access: key` gets one key for the session.
 */
import type { ApiClient } from '../api/client/client.ts';
import { newKeySecret } from '../api/resources/credentials/key-secret.ts';
import type { Terminal } from '../cli/terminal/terminal.ts';

const NAME = 'dev';

export class DevKeys {
  readonly #client: ApiClient;
  readonly #terminal: Terminal;
  readonly #secrets = new Map<string, string>();

  constructor(client: ApiClient, terminal: Terminal) {
    this.#client = client;
    this.#terminal = terminal;
  }

  /** The secret stays the same when the function is deleted and deployed again. */
  async provide(fn: string): Promise<void> {
    if ((await this.#client.call('listKeys', { function: fn })).rows.length > 0) return;
    const key = this.#secrets.get(fn) ?? newKeySecret();
    await this.#client.mutate('createKey', { function: fn, name: NAME, key });
    if (!this.#secrets.has(fn)) this.#terminal.err(`${fn}: call it with the header X-Api-Key: ${key}\n`);
    this.#secrets.set(fn, key);
  }
}
