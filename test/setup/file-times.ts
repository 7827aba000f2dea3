/**
 * A reporter that stores the seconds of each test file in `.test-results/system-times.json`, and prints the
 * slowest.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';
import { packageRoot } from '../../src/hosting/package-root.ts';

const PRINTED = 10;

export default class FileTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const rows = modules
      .map((module) => {
        const { collectDuration, duration } = module.diagnostic();
        const seconds = Math.round((collectDuration + duration) / 100) / 10;
        return { file: relative(process.cwd(), module.moduleId), project: module.project.name, seconds };
      })
      .sort((a, b) => b.seconds - a.seconds);
    const path = join(packageRoot(), '.test-results', 'system-times.json');
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${JSON.stringify({ rows }, null, 2)}\n`);
    console.log(`The slowest files (all are in ${relative(process.cwd(), path)}):`);
    for (const { file, seconds } of rows.slice(0, PRINTED))
      console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`);
  }
}
