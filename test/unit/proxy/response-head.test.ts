/** Header values of a sandbox reach the caller as they are. */
import { expect, it } from 'vitest';
import { HeadParser } from '../../../src/proxy/common/h1-head.ts';

it('lose the blanks around them, and no byte of a character', () => {
  const value = Buffer.from('voilà').toString('latin1');
  expect(value.endsWith('\xa0')).toBe(true);
  const parser = new HeadParser('response');
  parser.read(Buffer.from(`HTTP/1.1 200 OK\r\nX-Word: \t${value}\t \r\nx-empty: \t\r\n\r\n`, 'latin1'), 0);
  expect(parser.take().headers).toEqual([
    ['x-word', value],
    ['x-empty', ''],
  ]);
});
