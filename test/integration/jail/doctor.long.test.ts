/** The network trials of `baton doctor` and workers, on a host with other firewalls and routes. */
import { spawnSync } from 'node:child_process';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { batonProgram } from '../../../src/hosting/package-root.ts';
import { isAllowed, Machine, shell } from './machine.ts';

const JAILS = new URL('../../../dist/src/bin/processes/jails.js', import.meta.url).href;
const WATCH = new URL('../../../dist/src/sandbox/jail/network/watch.js', import.meta.url).href;
const canRun = isAllowed && spawnSync('crun', ['--version']).status === 0;
let machine: Machine;

const doctor = (flags = ''): Promise<string> =>
  shell(machine.host, `'${process.execPath}' '${batonProgram()}' doctor ${flags} 2>&1; echo "exit $?"`);

describe.runIf(canRun)('with root and crun', () => {
  beforeEach(() => (machine = new Machine()).start());
  afterEach(() => machine.close());

  it('baton doctor finds a firewall that drops the packets of jails, and its commands let them pass', async () => {
    await shell(
      machine.host,
      `nft 'add table inet own; add chain inet own in { type filter hook input priority 0; policy drop; };
        add rule inet own in iif lo accept; add chain inet own through { type filter hook forward priority 0; policy drop; }'`,
    );
    const [, commands = ''] =
      /jails have no name resolution, forwarding, host ports, incoming connections: .* run: (.*)\nexit 1\n$/.exec(
        await doctor(),
      ) ?? [];
    await shell(machine.host, commands);
    expect(await doctor()).toMatch(/name resolution +yes.*\nforwarding +yes.*\nhost ports +yes[^]*exit 0\n$/);
    expect(await shell(machine.host, 'ip -o link; nft list tables')).not.toContain('baton');
  });

  it.runIf(spawnSync('iptables', ['--version']).status === 0)(
    'a running worker notices a firewall like Docker’s, one that ends with REJECT, and the rules that repair them',
    async () => {
      const script = `import("${WATCH}").then(async ({ NetworkWatch }) => {
      const watch = new NetworkWatch({ runtime: "crun" }, { warn() {}, info() {} });
      const after = async (commands) => {
        child_process.execSync(commands);
        await watch.check();
        console.log(watch.fault?.message ?? "works");
      };
      await after("true");
      await after("iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP");
      await after(watch.fault.hint.split("run: ")[1]);
      await after("iptables -P FORWARD ACCEPT; iptables -F; iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -j REJECT");
      await after(watch.fault.hint.split("run: ")[1]);
    })`;
      expect(await shell(machine.host, `'${process.execPath}' -e '${script}'`)).toMatch(
        /^works\njails have no forwarding: .*\nworks\njails have no name resolution, host ports, incoming connections: .*\nworks\n$/,
      );
    },
  );

  const filtering = (...rules: readonly string[]): Promise<string> =>
    shell(
      machine.host,
      `sysctl -qw net.ipv4.conf.all.rp_filter=1 &&
       nft 'add table inet own; add chain inet own through { type filter hook forward priority 0; }
         ${rules.map((rule) => `add rule inet own through ${rule}`).join('; ')}'`,
    );

  it.each(['oifname eth0 reject', 'iifname eth0 drop'])(
    'baton doctor finds the rule "%s", which names the interface of the default route',
    async (rule) => {
      await filtering(rule);
      const [, commands = 'false'] =
        /jails have no forwarding: .* run: (.*)\nexit 1\n$/.exec(await doctor()) ?? [];
      await shell(machine.host, commands);
      expect(await doctor()).toMatch(/forwarding +yes[^]*exit 0\n$/);
      expect(await shell(machine.host, 'ip -o link; nft list tables')).not.toContain('baton');
    },
  );

  it('baton doctor finds a firewall that keeps the host from calling jails', async () => {
    await shell(
      machine.host,
      `nft 'add table inet own; add chain inet own out { type filter hook output priority 0; }
        add rule inet own out ct state new oifname != { lo, eth0 } reject'`,
    );
    const [, commands = 'false'] =
      /jails have no incoming connections: .* run: (.*)\nexit 1\n$/.exec(await doctor()) ?? [];
    await shell(machine.host, commands);
    expect(await doctor()).toMatch(/incoming connections +yes[^]*exit 0\n$/);
  });

  it('baton doctor accepts a firewall that lets jails out only by that interface, and sends nothing there', async () => {
    await filtering('ct state established accept', 'oifname eth0 accept', 'reject');
    await shell(
      machine.outside,
      `nft 'add table ip seen; add chain ip seen in { type filter hook prerouting priority 0; }; add rule ip seen in counter'`,
    );
    expect(await doctor()).toMatch(/forwarding +yes[^]*exit 0\n$/);
    expect(await shell(machine.outside, 'nft list table ip seen')).toContain('packets 0 ');
  });

  it('baton doctor does not blame a firewall for a gateway that is down', async () => {
    await filtering('tcp dport 25 reject');
    await shell(machine.outside, 'ip addr flush dev eth0');
    expect(await doctor()).toMatch(/forwarding +yes[^]*exit 0\n$/);
  });

  it('baton doctor accepts the range of its own stand-in host', async () => {
    expect(await doctor('--sandbox-network 198.19.0.0/16')).toMatch(/forwarding +yes[^]*exit 0\n$/);
  });

  it('isolation: auto fails with the remedy if jails lack only addresses', async () => {
    const file = {
      runtime: 'process',
      isolation: 'auto',
      ociRuntime: 'crun',
      sandboxNetwork: '10.77.0.0/16',
    };
    const script = `import("${JAILS}").then(({ jailsFor }) => jailsFor(${JSON.stringify(file)}, console)).catch(({ hint }) => console.log(hint))`;
    expect(await shell(machine.host, `'${process.execPath}' -e '${script}'`)).toMatch(/^set sandboxNetwork/);
  });

  it('isolation: auto fails with the remedy if jails lack only koffi', async () => {
    const file = { runtime: 'process', isolation: 'auto', ociRuntime: 'crun' };
    const script = `Object.defineProperty(process, "arch", { value: "riscv64" }); import("${JAILS}").then(({ jailsFor }) => jailsFor(${JSON.stringify(file)}, console)).catch(({ hint }) => console.log(hint))`;
    expect(await shell(machine.host, `'${process.execPath}' -e '${script}'`)).toMatch(
      /^install baton without/,
    );
  });
});
