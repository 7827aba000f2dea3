/**
 * The check of a joining host's address, with the leader's real probe. Addresses on loopback stand for the
 * host and for other machines.
 */
import { randomInt } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { demandReachedByCluster, whileSending } from '../../src/hosting/host/setup/reachability.ts';
import type { HostRecord } from '../../src/hosting/host/record.ts';
import { closedPortsOf } from '../../src/api/server/port-probe.ts';

const network = `127.${randomInt(200, 250)}.${randomInt(256)}`;
const [HERE, ELSEWHERE] = [`${network}.1`, `${network}.2`];

const check = (address: string, seen: string | undefined): Promise<void> =>
  demandReachedByCluster(
    { address, listenHost: HERE, isReplica: false } as HostRecord,
    seen,
    async (host, { ports, nonce }) => ({ closedPorts: await closedPortsOf(host, ports, nonce) }),
  );

describe.runIf(process.platform === 'linux')('the address of a joining host', () => {
  it('is accepted if it leads to the host, wherever its connections come from', async () => {
    await expect(check(HERE, ELSEWHERE)).resolves.toBeUndefined();
  });

  it('is refused otherwise, with the one that does', async () => {
    await expect(check(ELSEWHERE, HERE)).rejects.toMatchObject({
      message: `--address: the cluster does not reach this host at ${ELSEWHERE}, ports 7300, 8081`,
      hint: `pass --address ${HERE}, at which it does`,
    });
  });

  it('is refused if another machine responds there', async () => {
    await expect(
      whileSending('another text', ELSEWHERE, [7300, 8081], () => check(ELSEWHERE, undefined)),
    ).rejects.toMatchObject({ hint: expect.stringContaining('open the ports 7300, 8081') });
  });
});
