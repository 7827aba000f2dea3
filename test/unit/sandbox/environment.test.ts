/** The variables of a sandbox, and a program's command with the address that it is to listen on. */
import { expect, test } from 'vitest';
import { variableWarnings } from '../../../src/api/resources/documents/spec-warnings.ts';
import { ownEnvironment, withAddress } from '../../../src/sandbox/process/commands/environment.ts';
import { startRequest } from './fixtures.ts';

const words = (command: string): string =>
  withAddress(command.split(' '), { HOST: '127.0.0.1', PORT: '8001' }).join(' ');

test.each([
  ['gunicorn app:app -b 0.0.0.0:$PORT', 'gunicorn app:app -b 0.0.0.0:8001'],
  ['serve --listen=${HOST}:${PORT}', 'serve --listen=127.0.0.1:8001'],
  ['serve -p $PORT', 'serve -p 8001'],
  ['serve $PORTS $PORT_2 PORT $OTHER', 'serve $PORTS $PORT_2 PORT $OTHER'],
])('%s becomes %s', (command, expected) => {
  expect(words(command)).toBe(expected);
});

test.each(['sh -c serve;$PORT', 'bash -lc $PORT', 'node -e `${PORT}`'])(
  'the script in %s is left to its interpreter',
  (command) => {
    expect(words(command)).toBe(command);
  },
);

test('HOME is the function’s directory, unless the function sets it', () => {
  expect(ownEnvironment(startRequest('a', {}, '/app'))['HOME']).toBe('/app');
  const env = [{ name: 'HOME', value: '/tmp' }];
  expect(ownEnvironment(startRequest('a', { env }, '/app'))['HOME']).toBe('/tmp');
});

test('a deployment warns of exactly the variables that a worker replaces', () => {
  const names = [...Object.keys(ownEnvironment(startRequest('a'))), 'BATON_WORKER_LIFE', 'BATON_URL', 'A'];
  for (const name of names) {
    const env = [{ name, value: 'own' }];
    const isReplaced = ownEnvironment(startRequest('a', { env }))[name] !== 'own';
    expect(variableWarnings({ env, runtime: 'javascript' }), name).toHaveLength(isReplaced ? 1 : 0);
  }
});
