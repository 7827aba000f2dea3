/** The address of `baton host init` on a cloud's server, whose gateway maps a public address to it. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { HOST, isAllowed, Machine, NEIGHBOUR, shell } from './machine.ts';

const OWN_ADDRESS = new URL('../../../dist/src/hosting/host/setup/own-address.js', import.meta.url).href;
const PUBLIC = '192.0.2.7';
let machine: Machine;

async function ownAddressWith(openPorts: string): Promise<unknown> {
  await shell(
    machine.outside,
    `echo 1 >/proc/sys/net/ipv4/ip_forward && nft 'add table ip cloud; flush table ip cloud
     add chain ip cloud in { type nat hook prerouting priority dstnat; }
     add chain ip cloud out { type nat hook postrouting priority srcnat; }
     add rule ip cloud in tcp dport { ${openPorts} } dnat to ${HOST}
     add rule ip cloud out snat to ${NEIGHBOUR}' && ip addr add ${PUBLIC}/32 dev lo`,
  );
  const script = `import("${OWN_ADDRESS}").then(({ ownAddress }) => ownAddress("${PUBLIC}")).then((own) => console.log(JSON.stringify(own.hint ?? own)))`;
  return JSON.parse(await shell(machine.host, `'${process.execPath}' -e '${script}'`));
}

describe.runIf(isAllowed)('behind NAT', () => {
  beforeEach(() => (machine = new Machine()).start());
  afterEach(() => machine.close());

  it('the cluster uses the private address if only the ports for browsers are open', async () => {
    expect(await ownAddressWith('80, 443')).toEqual({ address: HOST, publicAddress: PUBLIC });
  });

  it('the cluster uses the public address if its own ports are open', async () => {
    expect(await ownAddressWith('1-9000')).toEqual({ address: PUBLIC });
  });

  it('the refusal names the private address if no port is open', async () => {
    expect(await ownAddressWith('22')).toContain(`--address ${HOST}`);
  });
});
