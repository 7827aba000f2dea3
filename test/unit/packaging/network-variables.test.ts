import { expect, test, vi } from 'vitest';
import { LATEST_DEFAULTS, NEW_FUNCTION } from '../../../src/lib/defaults.ts';
import { isOnPath } from '../../../src/os/machine.ts';
import { imageStep } from '../../../src/packaging/builds/image-step.ts';
import { overShell } from '../../../src/packaging/builds/network-variables.ts';
import { Project } from '../../../src/packaging/kinds/project.ts';
import { OWN_MACHINE } from './finished.ts';
import { project } from './served.ts';

test.each(['NODE_EXTRA_CA_CERTS', 'HTTPS_PROXY', 'no_proxy', 'SSL_CERT_FILE', 'PIP_CERT'])(
  'a build keeps the shell’s %s',
  (name) => {
    const merged = overShell(
      { [name]: 'shell', MODE: 'shell' },
      { [name]: 'function', MODE: 'function' },
      LATEST_DEFAULTS,
    );
    expect(merged).toEqual({ [name]: 'shell', MODE: 'function' });
  },
);

test('a build gets neither the workers’ proxy nor their bundle of authorities', () => {
  expect(
    overShell({}, { https_proxy: 'http://egress', REQUESTS_CA_BUNDLE: './db.pem' }, LATEST_DEFAULTS),
  ).toEqual({});
});

test('a function may add an authority for its build if the shell adds none', () => {
  expect(overShell({}, { NODE_EXTRA_CA_CERTS: './db.pem' }, LATEST_DEFAULTS)).toEqual({
    NODE_EXTRA_CA_CERTS: './db.pem',
  });
});

test('with older defaults, a build gets those that the shell does not set', () => {
  const ofFunction = { https_proxy: 'function', SSL_CERT_FILE: 'function' };
  expect(overShell({ HTTPS_PROXY: 'shell' }, ofFunction, '0.6')).toEqual({
    HTTPS_PROXY: 'shell',
    SSL_CERT_FILE: 'function',
  });
});

test('a Dockerfile’s ARG gets the function’s proxy, which is not shown', async ({ skip }) => {
  skip(!isOnPath('skopeo'), 'skopeo is not installed');
  vi.stubEnv('BATON_BUILDER', 'buildah');
  const path = project({ Dockerfile: 'FROM scratch\nARG HTTPS_PROXY' });
  const surroundings = () =>
    Promise.resolve({ workers: OWN_MACHINE, variables: { HTTPS_PROXY: 'egress' }, secrets: [] });
  const { command, shown } = await imageStep(
    new Project(path, path, { command: [], defaults: NEW_FUNCTION, surroundings }),
    'Dockerfile',
  );
  expect(command).toContain('HTTPS_PROXY=egress');
  expect(shown).not.toContain('egress');
});
