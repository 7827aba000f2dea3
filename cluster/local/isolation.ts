/** Tells people that nothing keeps their functions apart. */
interface Reported {
  readonly id: string;
  /** Begins with `none` where nothing does. */
  readonly isolation: string;
}

const NAMED = 5;
const CHOSEN = 'none, as configured';
/** What follows is the reason, and what to do. */
const REASON = /^none: (?<reason>.*)$/;

/** One line; undefined: all workers isolate functions, or are not to. */
export function isolationNote(workers: readonly Reported[]): string | undefined {
  const plain = workers.filter(({ isolation }) => isolation.startsWith('none') && isolation !== CHOSEN);
  if (plain.length === 0) return undefined;
  const names = plain
    .map(({ id }) => id)
    .sort()
    .slice(0, NAMED);
  const more = plain.length > NAMED ? ` and ${plain.length - NAMED} more` : '';
  const [reason, ...others] = new Set(
    plain.map(({ isolation }) => REASON.exec(isolation)?.groups?.['reason']),
  );
  const remedy =
    others.length === 0 && reason !== undefined
      ? reason
      : 'run baton doctor to list the missing requirements';
  return `functions are not isolated on ${names.join(', ')}${more}: ${remedy}`;
}
