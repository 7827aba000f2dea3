import { expect, it } from 'vitest';
import { originOf } from '../../../src/config/origin.ts';

it.each([
  ['HTTPS://Fn.Example:443/', 'https://fn.example'],
  ['http://[::1]:8081', 'http://[::1]:8081'],
  ['https://bücher.example', 'https://xn--bcher-kva.example'],
])('%s has the origin %s', (text, origin) => {
  expect(originOf(text)).toBe(origin);
});

it.each([
  'fn.example:8080',
  'tls://fn.example',
  'https://fn.example/baton',
  'https://fn.example?a',
  'https://me:secret@fn.example',
  'https://*.example',
  'https://fn.example:0',
  'https://',
])('%s is not a base URL', (text) => {
  expect(originOf(text)).toBeUndefined();
});
