/** The command line of an OCI runtime. crun and runc agree on it; gVisor's runsc runs a kernel of its own in the jail, and differs. */
import { basename } from 'node:path';
import { quoted } from './keeper.ts';

/**
 * The "host's" network is the jail's own namespace, with the worker's rules around it; unix sockets in its directories work from both sides
 * (https://gvisor.dev/docs/user_guide/networking/#network-passthrough). The worker has an overlay of its own.
 */
const GVISOR_FLAGS = ['--network=host', '--host-uds=all', '--overlay2=none'];

export class OciRuntime {
  readonly isGvisor: boolean;
  /**
   * It is started in the jail's cgroup, and leaves cgroups alone. A move between cgroups waits some 10 ms for the kernel, which is then over
   * before the start. Only crun allows that.
   */
  readonly inheritsCgroup: boolean;
  readonly state: string;
  readonly #words: readonly string[];

  /** @param program a name on the PATH, or a file @param state the folder for what it knows of its jails */
  constructor(program: string, state: string) {
    this.isGvisor = basename(program).startsWith('runsc');
    this.inheritsCgroup = basename(program).startsWith('crun');
    const flags = this.isGvisor ? GVISOR_FLAGS : this.inheritsCgroup ? ['--cgroup-manager=disabled'] : [];
    this.state = state;
    this.#words = [program, '--root', state, ...flags];
  }

  /** For a shell. */
  command(...words: readonly string[]): string {
    return [...this.#words, ...words].map(quoted).join(' ');
  }

  /**
   * The runtime's command for a shell, and argv of the jail's first process.
   * @param hasChannel file descriptor 3 goes inside too. Older versions of runsc hand on only the first three, so it travels as stdin
   */
  run(
    options: readonly string[],
    first: readonly string[],
    hasChannel: boolean,
  ): { readonly outside: string; readonly inside: readonly string[] } {
    const run = (...more: readonly string[]): string => this.command('run', ...more, ...options);
    if (!hasChannel) return { outside: `${run()} 3<&-`, inside: first };
    if (!this.isGvisor) return { outside: run('--preserve-fds', '1'), inside: first };
    return {
      outside: `${run()} <&3 3<&-`,
      inside: ['/bin/sh', '-c', 'exec "$@" 3<&0 </dev/null', 'sh', ...first],
    };
  }
}
