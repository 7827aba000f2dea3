/**
 * The recent failed starts of one revision: `node.failures`. A start has failed if the sandbox never became
 * ready, or exited by itself soon after.
 *
 * failures.ts writes this record, and computes the growing pause after each failure. Scaling starts nothing
 * before `backoffUntilMs`, and the views quote the last failure to the user.
 */
export class StartFailures {
  /** The failures in a row. Those that come during one pause count as one. */
  readonly count: number = 0;
  /**
   * Whether a start has timed out, or has failed twice in a row, since the last command for the revision.
   * Undefined: this leader has seen neither such a failure nor a command.
   */
  readonly isLasting: boolean | undefined = undefined;
  /** When `count` last rose. */
  readonly lastMs: number = Number.NEGATIVE_INFINITY;
  /** The host and worker of the last failure, as text. */
  readonly place: string = '';
  readonly reason: string = '';
  /** Whether the last failure was an early exit of a ready sandbox. */
  readonly wasReady: boolean = false;
  /** Whether this leader has seen a ready sandbox of the revision. */
  readonly hasServed: boolean = false;
  /** The end of the pause before the next start. */
  readonly backoffUntilMs: number = 0;
}
