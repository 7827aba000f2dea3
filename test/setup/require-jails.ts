/**
 * A reporter that fails the run if a test of jails, images or the database was skipped. Most of them ask
 * baton itself whether jails work, so a bug there would skip them all. `.ci/run` adds it on machines that can
 * run them.
 */
import { relative } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';

const NEEDS_JAILS = /jail|image|isolation|private-state|database/;

export default class RequireJails implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules
      .filter(({ moduleId }) => NEEDS_JAILS.test(relative(process.cwd(), moduleId)))
      .flatMap((module) => [...module.children.allTests()]);
    const skipped = tests.filter((test) => test.result().state === 'skipped');
    for (const { fullName } of skipped) console.error(`skipped, but this machine can run it: ${fullName}`);
    if (tests.length === 0) console.error('no test of jails or images was found');
    if (skipped.length > 0 || tests.length === 0) process.exitCode = 1;
  }
}
