import { expect, test } from 'vitest';
import { overShell } from '../../../src/packaging/builds/network-variables.ts';

test.each(['NODE_EXTRA_CA_CERTS', 'HTTPS_PROXY', 'no_proxy', 'SSL_CERT_FILE', 'PIP_CERT'])(
  'a build keeps the shell’s %s',
  (name) => {
    const merged = overShell({ [name]: 'shell', MODE: 'shell' }, { [name]: 'function', MODE: 'function' });
    expect(merged).toEqual({ [name]: 'shell', MODE: 'function' });
  },
);

test('a build gets neither the workers’ proxy nor their bundle of authorities', () => {
  expect(overShell({}, { https_proxy: 'http://egress', REQUESTS_CA_BUNDLE: './db.pem' })).toEqual({});
});

test('a function may add an authority for its build if the shell adds none', () => {
  expect(overShell({}, { NODE_EXTRA_CA_CERTS: './db.pem' })).toEqual({ NODE_EXTRA_CA_CERTS: './db.pem' });
});
