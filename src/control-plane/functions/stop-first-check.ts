/** A revision with `stopFirst` runs alone, so it shares the traffic with no other. */
import type { PutRequest } from '../../api/server/backend.ts';
import { mainRevision, type FunctionRecord } from '../../core/model/function.ts';
import type { RouteFunction } from '../../core/model/metadata.ts';
import { BatonError } from '../../lib/errors.ts';

const refusal = (name: string, what: string): BatonError =>
  new BatonError('conflict', `${name}: ${what} needs two revisions at once, and stopFirst allows only one`, {
    hint: 'give one revision all traffic, or first deploy with --set stopFirst-',
  });

/** @throws BatonError `conflict` */
export function demandWholeTraffic(
  record: FunctionRecord | undefined,
  { name, spec, percent, canary }: PutRequest,
): void {
  if (record === undefined || (percent === 100 && canary === undefined)) return;
  if (spec.routing.stopFirst === true || mainRevision(record).spec.routing.stopFirst === true)
    throw refusal(name, canary === undefined ? `traffic ${percent}` : 'a canary');
}

export function splitRefusalOf(
  record: FunctionRecord | undefined,
  { name, routes }: RouteFunction,
): BatonError | undefined {
  if (record === undefined || typeof routes === 'string') return undefined;
  const sharing = new Set(
    routes.filter(({ percent }) => percent > 0 && percent < 100).map(({ number }) => number),
  );
  return record.revisions.some(({ number, spec }) => spec.routing.stopFirst === true && sharing.has(number))
    ? refusal(name, 'a traffic split')
    : undefined;
}
