/** A worker's entry, and the certificate of a data plane that may use it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Entry } from '../../../src/sandbox/tls-listener/entry.ts';
import type { Identity } from '../../../src/tls/identity.ts';
import { holder, testAuthority } from '../../fixtures/certificates.ts';

export async function liveEntry(): Promise<{ entry: Entry; identity: Identity }> {
  const directory = mkdtempSync(join(tmpdir(), 'baton-entry-'));
  const authority = await testAuthority(directory);
  const worker = await authority.identity(holder('w1', 'worker'));
  const identity = await authority.identity(holder('dp1', 'data-plane'));
  rmSync(directory, { recursive: true });
  const entry = new Entry({ identity: worker, host: '127.0.0.1', listenHost: '127.0.0.1', port: 0 });
  await entry.listen();
  return { entry, identity };
}
