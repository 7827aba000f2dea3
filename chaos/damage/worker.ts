/** A worker starts each function, builds the trees of edited ones, and searches its logs. */
import { randomUUID } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { EDITED, FIRST, WRONG_BODY } from './code.ts';
import type { Role, Scene } from './role.ts';

const CODE = 'artifacts images unpacked unpacked-parts';
/** Longer than the syncs in the background, without which a restart discards the code. */
const SYNC_MS = 3_000;
/** Only a sandbox that has started fails in these ways. */
const STARTED = new RegExp(`${WRONG_BODY}|by the function|sandbox-crashed|bad-response`);

export async function workerRole({ stage, code, victim, other }: Scene): Promise<Role> {
  const serves = (): Promise<unknown> =>
    stage.until('the functions serve', async () => (await code.call(FIRST, other)) === '');
  await serves();
  await stage.pause(SYNC_MS);
  await victim.end('killed');
  await victim.shell(`mkdir ../intact; cp -a ${CODE} ../intact`);
  await victim.start();
  // A restart after a crash adds kinds of files.
  await serves();
  await stage.until('the crash is recorded', () =>
    readdirSync(join(victim.directory, 'output')).some((name) => name.endsWith('.crash')),
  );
  return {
    endings: ['killed'],
    reset: `rm -rf ${CODE}`,
    // Otherwise the damage could hit a tree that an earlier repair has replaced.
    arrange: () => victim.shell(`rm -rf ${CODE}; cp -a ../intact/. .`),
    async probe() {
      const failure = (await code.call(FIRST, other)) || (await code.call(EDITED, other));
      if (failure !== '') return failure;
      const contains = randomUUID();
      await stage.request(other, `/function/small?${contains}`);
      const query = { function: 'small', sandbox: '', cursors: [], containsAny: [], limit: 1_000 };
      await stage.api.call('getLogs', query);
      const { rows } = await stage.api.call('getLogs', { ...query, contains });
      return rows.length > 0 ? '' : 'the logs lack a new line';
    },
    isException: (kind, failure) =>
      /^unpacked\/|\/rootfs\/|\/program\.json$/.test(kind) && STARTED.test(failure),
  };
}
