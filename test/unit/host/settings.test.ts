import { expect, it } from 'vitest';
import { PORTS } from '../../../src/hosting/deployment/site.ts';
import { settingsFile } from '../../../src/hosting/host/paths.ts';
import {
  checkSettings,
  SETTINGS_TEMPLATE,
  withSettings,
  type CheckedSettings,
} from '../../../src/hosting/host/settings.ts';
import { useRoot } from '../provision/machine.ts';
import { documentsOf } from '../../../src/hosting/host/agent/documents.ts';
import type { HostConfig } from '../../../src/api/client/client.ts';
import { put, RECORD, surroundings } from './fixtures.ts';

useRoot();

const CONFIG = {
  address: '10.0.0.9',
  number: 1,
  run: [],
  replicas: [],
  replica: {},
} as unknown as HostConfig;

function checked(text: string, isReplica = true): CheckedSettings {
  const { paths } = surroundings();
  put(settingsFile(paths), text);
  return checkSettings(paths, { ...RECORD, isReplica });
}

it('the template sets nothing', () => {
  expect(checked(SETTINGS_TEMPLATE)).toEqual({
    settings: {},
    ports: [4222, 6222, 7100, 7200, 8080, 8081, 7400, 7401, 7300],
    publicPorts: [],
  });
});

it('a file with a byte order mark, CRLF and an empty section can move the port for callers', () => {
  const { ports } = checked('\uFEFFworker:\r\ndata-plane:\r\n  caller: { port: 9090 }\r\n', false);
  expect(ports).toEqual([9090, 8081, 7400, 7401, 7300]);
});

it('keys are added beside those of the agent', () => {
  const settings = { 'control-plane': { queue: { maxMiB: 128 } }, worker: { capacity: { sandboxes: 3 } } };
  const read = checked(JSON.stringify(settings)).settings;
  expect(read).toEqual(settings);
  const { paths } = surroundings();
  const own = documentsOf(paths, RECORD, CONFIG, PORTS.caller);
  expect(withSettings(paths, RECORD, CONFIG, read)).toEqual({
    'control-plane': { ...own['control-plane'], queue: { elastic: true, maxMiB: 128 } },
    'data-plane': own['data-plane'],
    worker: { ...own.worker, isolation: 'jail', capacity: { sandboxes: 3 } },
  });
});

it('a host behind NAT advertises its public address to callers, unless a setting names another', () => {
  const { paths } = surroundings();
  const host = { ...RECORD, publicAddress: '203.0.113.9' };
  expect(documentsOf(paths, host, CONFIG, 9090)).toMatchObject({
    'data-plane': { advertiseHost: '10.0.0.9', advertiseUrl: 'https://203.0.113.9:9090' },
    worker: { callerUrl: 'tls://10.0.0.9:9090' },
  });
  const settings = { 'data-plane': { advertiseUrl: 'https://lb.example' } };
  expect(checkSettings(paths, host, settings).settings).toEqual(settings);
});

it.each([
  ['data-plane: { advertiseUrl: lb.example }', 'data-plane.advertiseUrl: not a base URL'],
  ['workers: {}', 'workers: unknown key'],
  ['worker: 3', 'worker: not a map of keys'],
  ['worker: { capacity: { sandboxes: 0 } }', 'worker.capacity.sandboxes: must be at least 1'],
  ['worker: { isolation: none }', 'worker.isolation: baton host sets this key'],
  ['data-plane: { nats: { user: x } }', 'data-plane.nats.user: baton host sets this key'],
  ['data-plane: { tls: null }', 'data-plane.tls: not a map of keys'],
  ['control-plane: { secretsKeyFile: /k }', 'control-plane.secretsKeyFile: baton host sets this key'],
])('%s is refused by name', (text, message) => {
  expect(() => checked(text)).toThrow(`settings.yaml: ${message}`);
});

it('a certificate for callers must exist', () => {
  expect(() => checked('data-plane: { caller: { tls: { cert: a.crt, key: a.key } } }')).toThrow(
    /cannot read .*a\.crt/,
  );
});
