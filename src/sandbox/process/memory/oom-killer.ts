/** The kernel's out-of-memory killer, for the processes of one sandbox. */
export interface OomKiller {
  /** It has killed one of them because the host was full, and not at the sandbox's own limit. */
  hasKilledForHost(): boolean;
  /** @param score of core/worker/kill-score.ts */
  setScore(score: number): void;
}
