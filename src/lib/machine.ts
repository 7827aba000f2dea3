/** The platform and the interpreters of a machine. A worker reports them, and a build targets them. */
export interface Machine {
  /** As in images: `linux/amd64`. */
  readonly platform: string;
  /** `20.19.0`. */
  readonly node: string;
  /** Such as `3.11`, for each `python3.N` on the PATH. That of `python3` is the first. */
  readonly pythons: readonly string[];
  /** Undefined: they are not known. */
  readonly libraries?: Libraries | undefined;
}

export interface Libraries {
  /** The version of glibc, such as `2.36`, or `musl`. */
  readonly libc: string;
  /** Those of {@link REPORTED_LIBRARIES} that the machine lacks. */
  readonly missing: readonly string[];
}

/**
 * Shared libraries that interpreters and packages often link. A list of all would add kilobytes to each
 * worker's reports.
 */
export const REPORTED_LIBRARIES: readonly string[] = [
  'libatomic.so.1',
  'libcrypt.so.1',
  'libcrypto.so.3',
  'libexpat.so.1',
  'libffi.so.8',
  'libgcc_s.so.1',
  'libGL.so.1',
  'libgomp.so.1',
  'libmariadb.so.3',
  'libpq.so.5',
  'libssl.so.1.1',
  'libssl.so.3',
  'libstdc++.so.6',
  'libxml2.so.2',
  'libz.so.1',
];

/** 0 for musl. */
export function glibcMinor(libc: string): number {
  return Number(libc.split('.')[1] ?? 0);
}
