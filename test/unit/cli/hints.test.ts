import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { movedServer } from '../../../src/cli/deploy/observed-port.ts';
import { tellHints, type Advised } from '../../../src/cli/warnings/hints.ts';
import { redeploy } from '../../../src/cli/warnings/host-warnings.ts';
import { observedPort } from '../../../src/images/port-choice.ts';

const PROGRAM = { runtime: 'program', command: ['node', 'server.js'] };

beforeEach(() => {
  const home = mkdtempSync(join(tmpdir(), 'baton-hints-'));
  vi.stubEnv('XDG_CONFIG_HOME', home);
  return () => {
    vi.unstubAllEnvs();
    rmSync(home, { recursive: true });
  };
});

function linesFor(
  facts: Partial<Advised['reply']>,
  keys = {},
  hints = {},
  hasAny = false,
  code: Advised['packaged'] = {},
): string[] {
  const lines: string[] = [];
  const reply = {
    name: 'api',
    generation: 1,
    unchanged: false,
    urls: ['http://127.0.0.1/function/api'],
    routeUrls: [],
    ...facts,
  };
  const document = { runtime: 'javascript', ...keys };
  tellHints({ progress: (line) => void lines.push(line), warnings: { hasAny } }, [
    { reply, document, packaged: { hints, ...code } },
  ]);
  return lines;
}

test('the first deployment of a program explains the scaling to zero, unless it has a minimum', () => {
  expect(linesFor({}, PROGRAM)).toEqual([expect.stringMatching(/stops when idle.*timers.*--min 1.*ready/)]);
  expect(linesFor({}, { ...PROGRAM, min: 1 })).toEqual([]);
});

test('a deployment prints three hints, and later ones only the others', () => {
  const hints = { a: 'a', b: 'b', c: 'c', d: 'd' };
  expect(linesFor({}, {}, hints)).toEqual(['api: a', 'api: b', 'api: c']);
  expect(linesFor({ unchanged: true }, {}, hints)).toEqual(['api: d']);
  expect(linesFor({ generation: 2 }, {}, { ...hints, e: 'e' })).toEqual(['api: e']);
  expect(linesFor({}, {}, hints), 'a new function of that name').toHaveLength(3);
});

test('a machine without a record repeats no hint', () => {
  expect(linesFor({ generation: 7 }, PROGRAM)).toEqual([]);
});

test('a slow start and a name below localhost cause no hint', () => {
  const reply = { applicationUrl: 'http://api.localhost:1/', trialStartMs: 5_000 };
  expect(linesFor(reply, { ...PROGRAM, min: 1 })).toEqual([]);
});

test('affinity is suggested only where it changes something', () => {
  const counts = [{}, { max: 1 }, { affinityHeader: 'Id' }].map(
    (keys) => linesFor({}, keys, { affinity: 'a' }).length,
  );
  expect(counts).toEqual([1, 0, 0]);
});

test('Socket.IO in Node gets the advice that its adapter and its keys leave open', () => {
  const advice = (hasAdapter: boolean, keys: object): string =>
    linesFor({}, keys, {}, false, { socketIo: { hasAdapter }, implied: { hasSessions: !hasAdapter } }).join();
  const cookie = { loadBalancing: 'cookie' };
  expect(advice(false, { max: 1 })).toMatch(/so it has max=1; more sandboxes need an adapter/);
  expect(advice(false, cookie)).toMatch(/warning: .* need an adapter/);
  expect(advice(false, { max: 0 })).toMatch(/warning: Socket.IO .* needs --max 1/);
  expect(advice(true, {})).toMatch(/^api: Socket.IO .* need --set loadBalancing=cookie$/);
  expect([advice(true, cookie), advice(true, { max: 1 })]).toEqual(['', '']);
});

test('a warning displaces the hints, which wait for a deployment without one', () => {
  const hints = { a: 'a', b: 'b', c: 'c', d: 'warning: d' };
  expect(linesFor({}, {}, hints)).toEqual(['api: warning: d']);
  expect(linesFor({ generation: 2 }, {}, hints, true), 'after a warning of packaging').toEqual([]);
  expect(linesFor({ generation: 3 }, {}, hints)).toEqual(['api: a', 'api: b', 'api: c']);
});

test('a suggested command keeps the quotes of the start command', () => {
  expect(redeploy(['.'], 'api', ['sh', '-c', 'a && b $PORT'])('--min 1')).toBe(
    "baton deploy . --name api --min 1 -- sh -c 'a && b $PORT'",
  );
});

test.each([
  ['0.0.0.0:3000, [::]:3000', 3_000],
  ['127.0.0.1:9229', undefined],
  ['0.0.0.0:3000, 0.0.0.0:9100', undefined],
])('a trial that listens on %s gives the port %s', (places, port) => {
  expect(
    observedPort(`listens on ${places}, but did not listen on $PORT (1) within 1 ms; set (--port)`),
  ).toBe(port);
});

test.each([
  [['node', 'server.js'], true],
  [['sh', '-c', 'export PATH; exec node server.js'], true],
  [['sh', '-c', 'export PATH; exec "$@"', 'sh', 'node', 'server.js'], true],
  [['python3', 'server.py'], false],
])('without jails, the server of %j is moved to $PORT, once: %s', (command, isMoved) => {
  const keys = movedServer({ command })?.keys ?? { command };
  expect(JSON.stringify(keys).includes('--import')).toBe(isMoved);
  expect(movedServer(keys)).toBeUndefined();
});

test('the warning of state in files returns when its volume is removed', () => {
  const env = { DATABASE_URL: 'file:dev.db' };
  const counts = [[], [], ['db:dev.db:file'], []].map(
    (volumes, i) => linesFor({ generation: i + 1 }, { env, volumes }).length,
  );
  expect(counts).toEqual([1, 0, 0, 1]);
});
