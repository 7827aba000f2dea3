/**
 * A data plane enforces each setting whose row says that it restricts, and no other setting refuses a
 * request.
 */
import { expect, it } from 'vitest';
import {
  routedSettings,
  SETTINGS,
  settingsWithEffect,
  type FunctionSettings,
  type SettingName,
} from '../../../src/core/model/functions/settings.ts';
import { VOUCHER_HEADER } from '../../../src/lib/voucher-header.ts';
import type { InboundRequest } from '../../../src/ports/http-front.ts';
import { VoucherSigner } from '../../../src/wire/voucher.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { Plane } from '../data-plane/plane-fixture.ts';
import { routed } from '../dispatch/fixtures.ts';

type Probe = Partial<Pick<InboundRequest, 'target' | 'method' | 'headers' | 'contentLength' | 'upgrade'>>;

const signer = new VoucherSigner('c', 'the-token-of-the-workers');
const FAR_FUTURE_MS = 4_000_000_000_000;

/** A function with `OPEN` admits all of these. Add one if a new restriction refuses none of them. */
const ANONYMOUS: readonly Probe[] = [
  {},
  { method: 'POST', contentLength: 100_000_000 },
  { method: 'DELETE' },
  { target: '/function/ant--1' },
  { headers: [['authorization', 'Bearer guessed']] },
  { headers: [['origin', 'https://stranger.example']], upgrade: 'websocket' },
];
/** Of the restrictions, only that of old revisions is a default. */
const OPEN = { oldRevisions: 'public' } as const;
const VOUCHER = [VOUCHER_HEADER, signer.sign('function', 'stranger', '', FAR_FUTURE_MS)] as const;
/** The same requests from another function. They never take the fast path around the gate. */
const FROM_FUNCTION = ANONYMOUS.map((probe) => ({ ...probe, headers: [...(probe.headers ?? []), VOUCHER] }));
const ALL = [...ANONYMOUS, ...FROM_FUNCTION];

/**
 * The refused probes, each with its error code. An admitted request waits for a sandbox, and gets no
 * response.
 */
async function refusals(settings: FunctionSettings, probes: readonly Probe[]): Promise<string[]> {
  const front = new SimFront();
  const plane = await Plane.open(front);
  plane.beacon(signer.publicKey);
  const fn = routed({ name: 'ant', revisions: [7, 8], routes: [[8, 100]] });
  plane.change({ ...fn, specIndex: 20, settings: routedSettings({ ...OPEN, ...settings }) ?? {} });
  await plane.quiet();
  const refused: string[] = [];
  for (const [at, probe] of probes.entries()) {
    const request = { target: '/function/ant', headers: [], remoteAddress: 'client', ...probe };
    front.receive(request, (_status, headers) =>
      refused.push(`${at}: ${headers.find(([name]) => name === 'x-baton-error')?.[1]}`),
    );
    await plane.quiet();
  }
  return refused;
}

/** The refusals that the setting adds to those of the settings that its sample requires. */
async function refusalsBy(name: SettingName, probes: readonly Probe[]): Promise<string[]> {
  const { sample } = SETTINGS[name];
  const { [name]: _own, ...required } = sample;
  const without = await refusals(required, probes);
  return (await refusals(sample, probes)).filter((refusal) => !without.includes(refusal));
}

it('a function without restrictions admits every probe', async () => {
  expect(await refusals({}, ALL)).toEqual([]);
});

it.each(settingsWithEffect('restricts-callers', 'restricts-requests'))(
  '%s refuses a request',
  async (name) => {
    const probes = SETTINGS[name].sample.access === 'internal' ? FROM_FUNCTION : ANONYMOUS;
    expect(await refusalsBy(name, probes), 'enforce it in src/data-plane/access/gate.ts').not.toEqual([]);
  },
);

it.each(settingsWithEffect('shapes-http', 'other'))('%s refuses no request', async (name) => {
  expect(await refusalsBy(name, ALL), 'correct the effect in its row').toEqual([]);
});
