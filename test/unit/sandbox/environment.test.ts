/** A program's command, with the address that it is to listen on. */
import { expect, test } from 'vitest';
import { withAddress } from '../../../src/sandbox/process/environment.ts';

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
