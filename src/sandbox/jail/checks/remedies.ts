/** The fix for a failed trial of jails, chosen by its error and by the host's settings. */
import { textOf } from '../../../os/kernel-files.ts';
import { isInconclusive } from './programs.ts';

const APPARMOR_PROFILES = '/sys/kernel/security/apparmor/profiles';

/** @param read returns the text of a file of the kernel, or an empty one */
export function remedyFor(name: string, error: string, read: (path: string) => string = textOf): string {
  if (isInconclusive(error)) return 'the host may be overloaded; try again';
  if (/not permitted|permission denied|read-only file system|must be superuser/i.test(error)) {
    // The profile also applies to root, and denies all capabilities to the programs that unshare starts.
    return /^unshare \(enforce\)/m.test(read(APPARMOR_PROFILES))
      ? 'AppArmor confines unshare; run aa-disable /etc/apparmor.d/unshare-userns-restrict'
      : 'if this is a container, start it with --privileged';
  }
  if (name === 'user namespaces' && read('/proc/sys/user/max_user_namespaces').trim() === '0')
    return 'run sysctl user.max_user_namespaces=15000';
  if (name === 'networks') return 'it needs Linux 5.12 with veth and nf_tables, and nftables 1.0';
  if (name === 'overlay mounts') return 'it needs the kernel module overlay';
  if (name === 'late mounts')
    return 'install another version, such as crun 1.27.1, or set the worker’s ociRuntime to runc';
  if (name === 'cgroups')
    return 'it needs writable cgroups: Delegate=yes under systemd, --privileged for a container';
  return 'see the worker requirements in docs/operate/security.md#requirements';
}
