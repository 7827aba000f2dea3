interface Event {
  readonly kind: string;
  readonly subject: string;
  readonly function: string;
  readonly message: string;
  readonly wallMs: number;
}

/** All sandboxes that wait for one download report each step within this time. */
const SAME_STEP_MS = 1_000;

/**
 * A download reports its progress every two seconds. Only its last step is kept.
 * @param events newest first
 */
export function withoutEarlierProgress<Row extends Event>(events: readonly Row[]): Row[] {
  const steps = events.filter(({ kind }) => kind === 'pulling');
  const earlier = new Set(
    steps.filter((step, at) => steps.slice(0, at).some((later) => isSameDownload(step, later))),
  );
  return events.filter((event) => !earlier.has(event));
}

function isSameDownload(step: Event, later: Event): boolean {
  const isSameStep = step.message === later.message && later.wallMs - step.wallMs < SAME_STEP_MS;
  return step.subject === later.subject || (step.function === later.function && isSameStep);
}
