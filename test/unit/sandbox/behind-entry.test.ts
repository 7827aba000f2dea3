import { expect, it } from 'vitest';
import type { SandboxId } from '../../../src/lib/ids.ts';
import type { SandboxDriver } from '../../../src/ports/sandbox-driver.ts';
import { behindEntry } from '../../../src/sandbox/tls-listener/behind-entry.ts';
import type { Entry } from '../../../src/sandbox/tls-listener/entry.ts';

const withTls = (driver: Partial<SandboxDriver>) => behindEntry(driver as SandboxDriver, {} as Entry);

it('a worker with TLS reports its cores, its begun starts and the CPU of its sandboxes', () => {
  const driver = withTls({ cores: 4, begunStarts: () => 3, onCpu: (report) => report('a' as SandboxId, 70) });
  const reports: unknown[] = [];
  driver.onCpu?.((...report) => reports.push(report));
  expect([driver.cores, driver.begunStarts?.(), reports]).toEqual([4, 3, [['a', 70]]]);
});

it('a driver without a queue of starts has none with TLS either', () => {
  expect(withTls({}).begunStarts).toBeUndefined();
});
