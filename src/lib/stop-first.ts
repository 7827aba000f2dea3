/** The rule by which the command line and the leader keep a function's key `stopFirst`. */

/** Whether a deployment neither has the key `stopFirst`, nor rules it out by other keys. */
export function isOpenToStopFirst({ stopFirst, web, min, max }: Readonly<Record<string, unknown>>): boolean {
  return stopFirst === undefined && web !== false && Number(min ?? 0) <= 1 && Number(max ?? 0) <= 1;
}
