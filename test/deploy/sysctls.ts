/** This machine's kernel settings, which no part may change. */
import { spawnSync } from 'node:child_process';

/** The kernel changes these itself. */
const VOLATILE = /\/(ns_last_pid|perf_event_max_sample_rate)$/;

/** By file. Empty on systems without /proc/sys. */
export function readSysctls(): ReadonlyMap<string, string> {
  const command = 'find /proc/sys -type f -perm -600 -exec grep -H "" {} +';
  const { stdout } = spawnSync('sh', ['-c', command], { encoding: 'utf8', maxBuffer: Infinity });
  const lines = [...stdout.matchAll(/^(.*?):(.*)$/gm)];
  return new Map(lines.flatMap(([, file = '', value = '']) => (VOLATILE.test(file) ? [] : [[file, value]])));
}

/** @returns a line for each setting that has another value now */
export function changedSysctls(before: ReadonlyMap<string, string>): string[] {
  return [...readSysctls()]
    .filter(([file, value]) => (before.get(file) ?? value) !== value)
    .map(([file, value]) => `${file} changed from ${before.get(file)} to ${value}`);
}
