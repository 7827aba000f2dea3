/** The choice of the jails' addresses, and the fix that `baton doctor` names for a failed trial. */
import { expect, it } from 'vitest';
import { chooseAddresses } from '../../../src/sandbox/jail/network/addresses.ts';
import { remedyFor } from '../../../src/sandbox/jail/checks/remedies.ts';

it.each([
  ['default via 10.0.0.1 dev eth0\n128.0.0.0/1 dev tun0', '198.18.0.0/16'],
  ['198.18.78.32 dev baton-20000 scope link\nlocal 198.18.0.1 dev baton-20000 table local', '198.18.0.0/16'],
  ['198.18.0.0/30 dev Meta proto kernel', '198.19.0.0/16'],
  ['198.18.0.0/30 dev Meta\n198.19.244.7 dev batontrial7 proto kernel', '198.19.0.0/16'],
  ['local 198.18.0.1 dev lo table local', '198.19.0.0/16'],
  ['198.18.0.0/15 dev tun0 table 2022\nblackhole 10.0.0.0/8', '172.30.0.0/16'],
])('with the routes %j, jails get %s', (routes, range) => {
  expect(chooseAddresses(routes, undefined).range).toBe(range);
});

it('a configured range is used, or refused with the route that overlaps it', () => {
  expect(chooseAddresses('', '10.9.0.0/16').of(20_000)).toBe('10.9.78.32');
  expect(() => chooseAddresses('10.9.1.0/24 dev eth1', '10.9.0.0/16')).toThrow('10.9.1.0/24 dev eth1');
});

it.each([
  ['a jail', 'the jail did not finish in 30 s, or was killed', '', 'overloaded'],
  ['mounts', 'unshare: unshare failed: Operation not permitted', '', '--privileged'],
  [
    'mounts',
    'mount: /: permission denied.',
    'crun (unconfined)\nunshare (enforce)\n',
    'unshare-userns-restrict',
  ],
  ['user namespaces', 'unshare: unshare failed: No space left on device', '0\n', 'max_user_namespaces'],
  ['networks', 'Error: Unknown device type.', '', 'veth'],
])('the fix for %s: %s', (name, error, file, fix) => {
  expect(remedyFor(name, error, () => file)).toContain(fix);
});
