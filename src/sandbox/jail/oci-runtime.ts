/**
 * The command line of an OCI runtime. crun and runc agree on it; gVisor's runsc runs a kernel of its own in
 * the jail, and differs.
 */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { quoted, type Keeper } from './keeper.ts';

/**
 * The "host's" network is the jail's own namespace, with the worker's rules around it; unix sockets in its
 * directories work from both sides (https://gvisor.dev/docs/user_guide/networking/#network-passthrough). The
 * worker has an overlay of its own.
 */
const GVISOR_FLAGS = ['--network=host', '--host-uds=all', '--overlay2=none'];
/** `struct sock_filter`. */
const INSTRUCTION_BYTES = 8;

export class OciRuntime {
  readonly isGvisor: boolean;
  /** The worker puts it into the jail's cgroup, and it leaves cgroups alone. Only crun allows that. */
  readonly inheritsCgroup: boolean;
  readonly state: string;
  #program: string;
  readonly #flags: readonly string[];
  #annotations: Readonly<Record<string, string>> | undefined;

  /** @param program a name on the PATH, or a file @param state the folder for what it knows of its jails */
  constructor(program: string, state: string) {
    this.isGvisor = basename(program).startsWith('runsc');
    this.inheritsCgroup = basename(program).startsWith('crun');
    const flags = this.isGvisor ? GVISOR_FLAGS : this.inheritsCgroup ? ['--cgroup-manager=disabled'] : [];
    this.state = state;
    this.#program = program;
    this.#flags = ['--root', state, ...flags];
  }

  /**
   * Finds its file. crun protects that file from jails by executing a read-only copy of itself, unless it is
   * on a read-only mount already (src/libcrun/cloned_binary.c). The kernel removes this mount when a package
   * replaces the file.
   */
  async prepare(keeper: Keeper): Promise<void> {
    const found = await keeper.run(`command -v ${quoted(this.#program)} || true`);
    if (found === '') throw new BatonError('unsupported', `${this.#program} is not installed`);
    this.#program = found.trimEnd();
    const file = quoted(this.#program);
    if (this.inheritsCgroup) await keeper.run(`mount -o bind,ro ${file} ${file} || true`);
  }

  /**
   * The descriptors as which it gets a terminal. Its stderr stays a pipe for its own errors, except that
   * gVisor takes one of the three at random, and uses it for all (pkg/sentry/fdimport/fdimport.go).
   */
  get terminalDescriptors(): readonly number[] {
    return this.isGvisor ? [0, 1, 2] : [0, 1];
  }

  /** For a bundle. */
  get annotations(): Readonly<Record<string, string>> {
    return this.#annotations ?? {};
  }

  /**
   * crun would compile the seccomp filter at each start, so later jails get the result from the first one
   * (crun(1), `run.oci.seccomp_bpf_data`). Bundles keep the filter's source, for a version of crun that has
   * no such file or ignores the annotation.
   * @param jail its first process has been created
   */
  keepFilterOf(jail: string, keeper: Keeper): void {
    if (!this.inheritsCgroup || this.#annotations !== undefined) return;
    try {
      const filter = readFileSync(keeper.fromOutside(join(this.state, jail, 'seccomp.bpf')));
      if (filter.length > 0 && filter.length % INSTRUCTION_BYTES === 0)
        this.#annotations = { 'run.oci.seccomp_bpf_data': filter.toString('base64') };
    } catch {
      // The jail has ended.
    }
  }

  /** For a shell. */
  command(...words: readonly string[]): string {
    return [this.#program, ...this.#flags, ...words].map(quoted).join(' ');
  }

  /**
   * argv of the runtime and of the jail's first process, and the descriptor as which the runtime gets the
   * channel.
   * @param hasChannel file descriptor 3 goes inside too. Older versions of runsc hand on only the first
   *   three, so it travels as stdin
   */
  run(
    options: readonly string[],
    first: readonly string[],
    hasChannel: boolean,
  ): {
    readonly outside: readonly string[];
    readonly inside: readonly string[];
    readonly channel: 0 | 3 | undefined;
  } {
    const run = (...more: readonly string[]): string[] => [
      this.#program,
      ...this.#flags,
      'run',
      ...more,
      ...options,
    ];
    if (!hasChannel) return { outside: run(), inside: first, channel: undefined };
    if (!this.isGvisor) return { outside: run('--preserve-fds', '1'), inside: first, channel: 3 };
    return {
      outside: run(),
      inside: ['/bin/sh', '-c', 'exec "$@" 3<&0 </dev/null', 'sh', ...first],
      channel: 0,
    };
  }
}
