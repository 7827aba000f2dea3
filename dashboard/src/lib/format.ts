/** Numbers and times for people. */
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' });
const whole = new Intl.NumberFormat('en');
const clockFormat = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
/** With the zone, because the command line prints and reads UTC. */
const dateFormat = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'long' });

export const MIB = 1_048_576;

const UNITS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1_000, 's'],
] as const;

const rounded = (value: number): string =>
  short.format(Number(value.toFixed(value < 1 ? 2 : value < 10 ? 1 : 0)));

export const count = (value: number): string => whole.format(value);
export const counted = (value: number, noun: string): string =>
  `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
export const rate = (perSecond: number): string =>
  `${perSecond < 0.1 ? Number(perSecond.toPrecision(2)) : rounded(perSecond)}/s`;
export const percent = (share: number): string => `${rounded(share * 100)} %`;
export const memory = (mib: number): string =>
  mib < 1_000 ? `${rounded(mib)} MiB` : `${rounded(mib / 1_024)} GiB`;
export const clock = (at: number | string): string => clockFormat.format(new Date(at));
export const minute = (at: number): string => clock(at).slice(0, -3);
export const dateTime = (at: number | string): string => dateFormat.format(new Date(at));

export function duration(ms: number): string {
  const [size, unit] = UNITS.find(([least]) => ms >= least) ?? [1, 'ms'];
  return `${rounded(ms / size)} ${unit}`;
}

export function relative(at: number | string): string {
  const ms = Math.round((new Date(at).getTime() - Date.now()) / 1_000) * 1_000;
  return ms === 0 ? 'now' : ms > 0 ? `in ${duration(ms)}` : `${duration(-ms)} ago`;
}

export const inTheLast = (ms: number): string => `in the last ${ms === 60_000 ? 'minute' : duration(ms)}`;

export function failures(errors: number, abandoned = 0): string {
  return abandoned === 0
    ? counted(errors, 'error')
    : `${counted(errors, 'error')}, ${count(abandoned)} abandoned`;
}
