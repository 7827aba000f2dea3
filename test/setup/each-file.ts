/** Prepares each test file. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, vi } from 'vitest';
import './patience.ts';
import { portRange } from './port-range.ts';

process.env['BATON_PORT_RANGE'] = portRange();

// No test, and no process that it starts, uses the contexts of the real user or host.
const directory = mkdtempSync(join(tmpdir(), 'baton-config-'));
process.env['XDG_CONFIG_HOME'] = directory;
process.env['BATON_HOST_CONTEXT'] = join(directory, 'host', 'context.yaml');
// No test downloads an interpreter from the internet.
process.env['NODEJS_ORG_MIRROR'] = 'file:///no-mirror';
process.env['UV_PYTHON_INSTALL_MIRROR'] = 'file:///no-mirror';
for (const name of ['BATON_CONTEXT', 'BATON_SERVER', 'BATON_TOKEN', 'BATON_CERTS', 'BATON_DIR'])
  delete process.env[name];

afterAll(() => {
  rmSync(directory, { recursive: true, force: true });
  // Files may share a process, so none leaves a spy, a variable or fake timers to the next.
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.useRealTimers();
});
