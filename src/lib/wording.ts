/** Ages, counts and lists in messages. */

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
] as const;

/** Uses the largest unit that fits. */
export function ageText(ms: number): string {
  const [unit, size] = UNITS.find(([, limit]) => ms >= limit) ?? ['s', 1_000];
  return `${Math.max(0, Math.floor(ms / size))}${unit}`;
}

export function counted(count: number, singular: string, plural: string = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}

const MAX_KEYS = 8;

export function keysText(keys: readonly string[]): string {
  const more = keys.length - MAX_KEYS;
  return more <= 0 ? keys.join(', ') : `${keys.slice(0, MAX_KEYS).join(', ')} and ${more} more`;
}
