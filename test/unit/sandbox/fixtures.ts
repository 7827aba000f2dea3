/** A clock that moves when told to, requests to start, and where to put files. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { SandboxSpec } from '../../../src/core/model/function.ts';
import { functionName, sandboxId } from '../../../src/lib/ids.ts';
import type { StartRequest } from '../../../src/ports/sandbox-driver.ts';
import type { Clock } from '../../../src/ports/system.ts';
import { oldFunctionSpec } from '../../fixtures/functions.ts';

export interface ManualClock extends Clock {
  /** Runs what falls due on the way, in order. */
  advance(ms: number): void;
}

export function manualClock(): ManualClock {
  let nowMs = 1_000;
  let timers: { readonly atMs: number; readonly run: () => void }[] = [];
  return {
    now: () => nowMs,
    wall: () => nowMs,
    after(delayMs, run) {
      const timer = { atMs: nowMs + delayMs, run };
      timers.push(timer);
      return { cancel: () => void (timers = timers.filter((other) => other !== timer)) };
    },
    soon: (run) => setImmediate(run),
    advance(ms) {
      const untilMs = nowMs + ms;
      for (;;) {
        const due = timers.filter(({ atMs }) => atMs <= untilMs).sort((a, b) => a.atMs - b.atMs)[0];
        if (due === undefined) break;
        timers = timers.filter((other) => other !== due);
        nowMs = due.atMs;
        due.run();
      }
      nowMs = untilMs;
    },
  };
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'baton-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Of `greeter`’s second revision, at generation 3. */
export function startRequest(id: string, spec: Partial<SandboxSpec> = {}, artifactDir = ''): StartRequest {
  const { sandbox } = oldFunctionSpec({ sandbox: { entry: 'main.mjs', ...spec } });
  return {
    sandbox: sandboxId(id),
    name: functionName('greeter'),
    number: 2,
    generation: 3,
    spec: sandbox,
    isLimited: false,
    artifactDir,
  };
}
