/**
 * A worker's networks in a process of their own, so that its relays are in the namespace of the test's host.
 * Arguments: a folder with a resolv.conf, and settings as JSON. It prints the command that enters one
 * network, and ends with its stdin.
 */
import { systemClock } from '../../../dist/src/os/clock.js';
import { prng } from '../../../dist/src/lib/prng.js';
import { Keeper, quoted } from '../../../dist/src/sandbox/jail/keeper.js';
import { SandboxNetworks } from '../../../dist/src/sandbox/jail/network/network.js';
import { PortCursor } from '../../../dist/src/sandbox/process/ports.js';

const [folder, settings] = process.argv.slice(2);
const resolvConf = quoted(`${folder}/resolv.conf`);
const keeper = new Keeper();
await keeper.run(`mount --bind ${resolvConf} /etc/resolv.conf`);
const ports = new PortCursor(folder, { from: 20_000, to: 20_007 }, systemClock, prng('ports'));
const networks = new SandboxNetworks({ keeper, keep: 0, ports, ...JSON.parse(settings) });
await networks.prepare();
const { path } = await networks.take();
// The sandbox keeps its first file, like a program that reads it once.
const own = quoted(`${folder}/sandbox.conf`);
await keeper.run(`printf %s ${quoted(networks.resolvConf)} >${own}`);
networks.followNameServers((text) => keeper.run(`printf %s ${quoted(text)} >${own}.next`));
const withOwn = ['unshare', '--mount', 'sh', '-c', `mount --bind ${own} /etc/resolv.conf && exec "$@"`, 'sh'];
console.log(JSON.stringify(keeper.enter(['nsenter', `--net=${path}`, ...withOwn])));
process.stdin.resume().on('end', () => void networks.close().then(() => keeper.close()));
