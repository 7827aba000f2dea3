/** The keys port, args, startTimeoutMs and scratchMiB take effect or are rejected by name. */
import { expect, it } from 'vitest';
import { documentFromWire, writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { fitRequestOf } from '../../../src/core/leader/nodes.ts';
import { CURRENT_VERSION, OLDEST_PEER_VERSION } from '../../../src/core/model/capabilities.ts';
import { explainNoRoom, fits, type Candidate } from '../../../src/core/placement/filter.ts';
import { FunctionDocument } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { sandboxSpecFrom, sandboxSpecTo } from '../../../src/wire/spec-codec.ts';

const base = { name: 'a', artifact: 'a'.repeat(64), entry: 'index.mjs' };
const keys = { runtime: 'image', port: 80, args: ['-v'] };

it('they reach the leader, also in their short forms', () => {
  const message = writtenToWire({ ...base, ...keys, startTimeout: '2m', scratch: '1Gi' });
  const { sandbox } = parseFunctionDocument(documentFromWire(message)).spec;
  expect(sandbox).toMatchObject({ ...keys, startTimeoutMs: 120_000, scratchMiB: 1_024 });
});

it.each([[undefined], [[]], [[5432]]])('hostPorts %j reaches the leader and the worker', (hostPorts) => {
  const bytes = FunctionDocument.encode(writtenToWire({ ...base, hostPorts })).finish();
  const { sandbox } = parseFunctionDocument(documentFromWire(FunctionDocument.decode(bytes))).spec;
  expect(sandboxSpecFrom(sandboxSpecTo(sandbox)).hostPorts).toEqual(hostPorts);
});

it.each([
  [{ port: 80 }, 'port: a javascript function does not listen'],
  [{ args: ['-v'] }, 'args: only an image'],
  [{ scratchMiB: 2_048 }, 'scratchMiB: 2048 is above memoryLimitMiB 1024'],
])('%j is rejected', (more, message) => {
  expect(() => parseFunctionDocument({ ...base, ...more })).toThrow(message);
});

it('a worker of the last release gets only functions without newer keys', () => {
  const old: Candidate = {
    capacity: { cpuMillis: 1_000, memoryMiB: 1_000, sandboxes: 1 },
    allocated: { cpuMillis: 0, memoryMiB: 0, sandboxes: 0 },
    availability: 'available',
    labels: [],
    isolates: true,
    specVersion: OLDEST_PEER_VERSION,
  };
  const request = { ...fitRequestOf(parseFunctionDocument(base)), specVersion: CURRENT_VERSION };
  expect(explainNoRoom([old], request)).toBe(
    '0 of 1 workers: 1 needs an upgrade for the function’s keys or size',
  );
  expect(fits({ ...old, specVersion: CURRENT_VERSION }, request)).toBe(true);
  expect(fits(old, fitRequestOf(parseFunctionDocument(base)))).toBe(true);
});
