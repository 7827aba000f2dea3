/**
 * Services of the host that only the worker's own sockets can reach. resolved.long.test.ts has
 * systemd-resolved.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { ask, HOST, INTERNET, isAllowed, Machine, NEIGHBOUR, shell } from './machine.ts';

const NAME_SERVER = ['udp=udp:198.18.0.1:53', 'tcp=tcp:198.18.0.1:53'];
/** Sends queries for two seconds, and prints the number of responses. */
const QUERY_LOOP = `const socket = require("dgram").createSocket("udp4");
let count = 0;
socket.on("message", () => count++);
setInterval(() => { for (let i = 0; i < 20; i++) socket.send("?", 53, "198.18.0.1"); }, 1);
setTimeout(() => (console.log(count), process.exit()), 2000);`;
let machine: Machine;

describe.runIf(isAllowed)('a sandbox reaches', () => {
  beforeEach(() => (machine = new Machine()).start());
  afterEach(() => machine.close());

  test('Docker’s name server, which is only a rule for the host’s own sockets', async () => {
    await machine.serve(machine.host, 'docker=udp:127.0.0.11:4053', 'docker=tcp:127.0.0.11:4053');
    await shell(
      machine.host,
      `nft 'add table ip nat; add chain ip nat OUTPUT { type nat hook output priority -100; };
        add rule ip nat OUTPUT ip daddr 127.0.0.11 meta l4proto { tcp, udp } th dport 53 dnat to 127.0.0.11:4053'`,
    );
    const sandbox = await machine.sandbox('nameserver 127.0.0.11\n');
    expect(await ask(sandbox, ...NAME_SERVER)).toEqual({ udp: 'docker 127.0.0.1', tcp: 'docker 127.0.0.1' });
  });

  test('the first name server that responds, on a host that has only IPv6 ones', async () => {
    await machine.serve(machine.host, 'names=udp:::1:53', 'names=tcp:::1:53');
    const sandbox = await machine.sandbox('nameserver 2001:db8::53\nnameserver ::1\n');
    expect(await ask(sandbox, ...NAME_SERVER)).toEqual({ udp: 'names ::1', tcp: 'names ::1' });
  });

  test('the host’s new name server, also at the address of the old one', async () => {
    await machine.serve(
      machine.outside,
      `old=udp:${NEIGHBOUR}:53`,
      `new=udp:${INTERNET}:53`,
      `new=tcp:${INTERNET}:53`,
    );
    const sandbox = await machine.sandbox(`nameserver ${NEIGHBOUR}\n`);
    const atOld = [`udp=udp:${NEIGHBOUR}:53`, `tcp=tcp:${NEIGHBOUR}:53`];
    expect(await ask(sandbox, ...atOld)).toMatchObject({ udp: `old ${HOST}` });
    writeFileSync(machine.fileOf('resolv.conf'), `nameserver ${INTERNET}\nsearch new.example`);
    await expect
      .poll(() => readFileSync(machine.fileOf('sandbox.conf.next'), 'utf8'))
      .toBe('nameserver 198.18.0.1\nsearch new.example\n');
    for (const places of [atOld, NAME_SERVER])
      await expect.poll(() => ask(sandbox, ...places)).toEqual({ udp: `new ${HOST}`, tcp: `new ${HOST}` });
  });

  test('its name server at a limited rate', async () => {
    await machine.serve(machine.host, 'names=udp:127.0.0.1:53');
    const sandbox = await machine.sandbox('nameserver 127.0.0.1\n');
    const responses = Number(await shell(sandbox, `'${process.execPath}' -e '${QUERY_LOOP}'`));
    expect(responses).toBeGreaterThan(100);
    expect(responses).toBeLessThan(2.2 * limits.dnsPacketsPerSecond + limits.relayedPerSandbox);
    expect(await ask(sandbox, 'udp=udp:198.18.0.1:53')).toEqual({ udp: 'names 127.0.0.1' });
  });

  test('an open port whose service listens on ::1 only, also if it starts later', async () => {
    const sandbox = await machine.sandbox('', { hostPorts: { except: [4222] } });
    await machine.serve(machine.host, 'vite=tcp:::1:5173', 'bulk=echo:::1:7', 'bus=tcp:::1:4222');
    await machine.serve(machine.host, 'six=tcp:::1:5432', 'four=tcp:127.0.0.1:5432');
    const places = [
      'vite=tcp:localhost:5173',
      'bulk=echo:127.0.0.1:7',
      'bus=tcp:127.0.0.1:4222',
      'both=tcp:127.0.0.1:5432',
    ];
    await expect
      .poll(() => ask(sandbox, ...places), { timeout: 20_000 })
      .toEqual({ vite: 'vite ::1', bulk: 'same', bus: 'ECONNREFUSED', both: 'four 127.0.0.1' });
  });
});
