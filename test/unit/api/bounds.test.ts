/** A value outside its bounds is refused with the bound, in the unit of its key. */
import { expect, it } from 'vitest';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { canonicalDocument } from '../../../src/api/resources/documents/written.ts';

it.each([
  [{ timeout: '2h' }, 'timeoutMs: must be at most 3600000 ms (1h)'],
  [{ startTimeout: '1ms' }, 'startTimeoutMs: must be at least 100 ms'],
  [{ memoryLimit: '8Mi' }, 'memoryLimitMiB: must be at least 16 MiB'],
  [{ memory: '2Ti' }, 'resources.memoryMiB: must be at most 1048576 MiB (1Ti)'],
  [{ traffic: 101 }, 'traffic: must be at most 100%'],
  [{ runtime: 'go' }, 'runtime: must be one of javascript, program, image'],
  [{ min: -1 }, 'min: must be at least 0'],
  [{ max: 1e30 }, 'max: has too many digits'],
  [{ release: 'a'.repeat(5_000) }, 'release: must have at most 4096 characters'],
  [{ hostPorts: Array.from({ length: 65 }, () => 80) }, 'hostPorts: must have at most 64 items'],
  [
    { processes: { a: { command: 'a', grace: '2h' } } },
    'processes.a.graceMs: must be at most 3600000 ms (1h)',
  ],
  [{ rateLimit: '1/2d' }, 'rateLimit.windowMs: must be at most 86400000 ms (1d)'],
  [{ jwt: { issuer: '' } }, 'jwt.issuer: must not be empty'],
  [{ maxBody: -1 }, 'maxBody: write a number of bytes'],
  [{ async: { attempts: 0 } }, 'async.attempts: write a whole number from 1 to 1000'],
])('refuses with $1', (keys, message) => {
  const document = canonicalDocument({ name: 'a', entry: 'a.js', artifact: 'a'.repeat(64), ...keys });
  expect(() => parseFunctionDocument(document)).toThrow(message);
});
