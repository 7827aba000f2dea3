/** Prometheus text of one process, read by name. */
import type { Identity } from '../../tls/identity.ts';
import { getText } from '../get.ts';

const TIMEOUT_MS = 2_000;

export type Metrics = ReadonlyMap<string, number>;

/**
 * Undefined when it does not answer. Samples with labels stand under their whole name, `name{label="value"}`.
 */
export async function readMetrics(
  baseUrl: string,
  identity?: Identity,
  token?: string,
): Promise<Metrics | undefined> {
  const text = await getText(`${baseUrl}/metrics`, { token, identity, timeoutMs: TIMEOUT_MS });
  return text === undefined ? undefined : parsed(text);
}

function parsed(text: string): Metrics {
  const samples = new Map<string, number>();
  for (const line of text.split('\n')) {
    const end = line.lastIndexOf(' ');
    if (line.startsWith('#') || end <= 0) continue;
    samples.set(line.slice(0, end), Number(line.slice(end + 1)));
  }
  return samples;
}

/** The sum over all labels. */
export function total(metrics: Metrics | undefined, name: string): number {
  let sum = 0;
  for (const [key, value] of metrics ?? []) if (key === name || key.startsWith(`${name}{`)) sum += value;
  return sum;
}
