/** The version and the certificate expiry that a process reports. */
import type { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { processFacts } from '../../../src/bin/processes/facts.ts';
import { InfoSchedule, type ProcessInfo } from '../../../src/core/model/messages/process-info.ts';
import { limits } from '../../../src/lib/limits.ts';
import { infoFrom } from '../../../src/wire/process-info-codec.ts';

const until = (name: string, year: number): X509Certificate =>
  ({
    subject: `CN=${name}`,
    validFrom: 'Jan 1 00:00:00 2000 GMT',
    validTo: `Jan 1 00:00:00 ${year} GMT`,
  }) as X509Certificate;
const [valid, expired] = [until('valid', 2999), until('old', 2001)];
const PROBLEM = 'the certificate "old" expired on 2001-01-01 00:00 UTC';

it.each([
  ['its own certificate', { identity: { chain: [expired, valid] } }, PROBLEM],
  ['its authority', { identity: { chain: [valid, expired] } }, PROBLEM],
  ['its only caller certificate', { callers: () => [expired] }, PROBLEM],
  ['one of two caller certificates', { callers: () => [expired, valid] }, undefined],
  ['a NATS server’s', { nats: () => [expired] }, undefined],
])('the expiry of %s is reported, and may make the process unready', (_name, sources, problem) => {
  const facts = processFacts(sources);
  expect(facts.expiryProblem()).toBe(problem);
  const report: { info?: ProcessInfo } = {};
  expect(new InfoSchedule(facts).addTo(report, 0).info?.certificate).toMatchObject({
    subject: 'old',
    expiresMs: Date.UTC(2001, 0),
  });
});

it('only one report in an interval has the info, and the first to a new leader', () => {
  const schedule = new InfoSchedule(processFacts());
  const hasInfo = (nowMs: number): boolean =>
    schedule.addTo<{ info?: ProcessInfo }>({}, nowMs).info !== undefined;
  expect([0, 1, limits.processInfoMs - 1, limits.processInfoMs].map(hasInfo)).toEqual([
    true,
    false,
    false,
    true,
  ]);
  schedule.reset();
  expect(hasInfo(limits.processInfoMs + 1)).toBe(true);
});

it.each([
  ['a later release’s kind', { kind: 'later', expiresMs: 1 }],
  ['an impossible date', { kind: 'process', expiresMs: Number.NaN }],
])('a certificate with %s is left out of a report', (_name, certificate) => {
  expect(infoFrom({ version: '9', certificate: { subject: '', warnMs: 0, ...certificate } })).toEqual({
    version: '9',
  });
});
