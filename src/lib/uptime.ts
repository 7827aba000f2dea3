/**
 * A peer's answer to a probe names its incarnation and its age. Requests that are older went to an earlier
 * process.
 */

export interface Uptime {
  /** Only compared for equality. */
  readonly incarnation: string;
  readonly ms: number;
}

/** In the answer of a data plane. */
export const UPTIME_HEADER = 'x-baton-uptime';

/** @param id needed at a port where a process may answer for another */
export const writeUptime = (incarnation: number, ms: number, id = '*'): string =>
  `uptime ${incarnation} ${Math.ceil(ms)} ${id}`;

/** Undefined: it is another text, or the answer of another process than `id`. */
export function readUptime(text: string, id = '*'): Uptime | undefined {
  const [, incarnation, ms, sender] = /^uptime (\S{1,32}) (\d{1,15}) (\S+)$/.exec(text) ?? [];
  return incarnation !== undefined && (sender === '*' || sender === id)
    ? { incarnation, ms: Number(ms) }
    : undefined;
}
