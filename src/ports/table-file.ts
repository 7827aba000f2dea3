export interface StoredTables {
  readonly bytes: Uint8Array;
  /** Age of the content, by a clock that outlasts this process; undefined: unknown. */
  readonly ageMs: number | undefined;
}

/** A data plane's copy of its tables on disk: written in the background, read once at the start. */
export interface TableFile {
  /** Undefined when there is none. @throws BatonError `io` */
  load(): Promise<StoredTables | undefined>;
  /**
   * Replaces the content as a whole: a reader sees the old or the new. Each piece is taken when the one
   * before it is written.
   * @param ageMs how old the content is already
   * @throws BatonError `io`
   */
  save(pieces: Iterable<Uint8Array>, ageMs: number): Promise<void>;
  /** Succeeds also if there is none. @throws BatonError `io` */
  remove(): Promise<void>;
}
