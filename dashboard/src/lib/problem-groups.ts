/**
 * Groups the problems that differ only in their subject and their numbers, such as those of several lost
 * hosts.
 */
interface Problem {
  readonly kind: string;
  readonly severity: string;
  readonly message: string;
  readonly subject?: string | undefined;
}

/** In the order of their first problems. */
export function groupsOf<One extends Problem>(problems: readonly One[]): [One, ...One[]][] {
  const groups = new Map<string, [One, ...One[]]>();
  for (const problem of problems) {
    const { kind, severity, message, subject } = problem;
    const words = message.split(/[\s,;]+|: /).filter((word) => word !== subject);
    const key = [kind, severity, ...words].join(' ').replaceAll(/\d+/g, '');
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [problem]);
    else group.push(problem);
  }
  return [...groups.values()];
}
