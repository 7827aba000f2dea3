/**
 * Runs the logic tests folder by folder. V8 discards optimized code when it lies unused, or meets the objects
 * of other tests.
 */
import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const FIRST = [
  // These fork for each lock, which costs less while the process is small.
  'test/property/log-file/',
  'test/unit/log-file/',
  // These run whole clusters, and gain the most from optimized code.
  'test/sim/',
  'test/property/recovery/',
  'test/unit/control-plane/',
  'test/unit/leader/',
];

function rankOf({ project, moduleId }: TestSpecification): number {
  const path = relative(project.config.root, moduleId);
  const rank = FIRST.findIndex((folder) => path.startsWith(folder));
  return rank === -1 ? FIRST.length : rank;
}

const SHARING = new Set(['logic', 'logic-slow']);

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const projects = new Set(sorted.map(({ project }) => project));
    return [...projects].flatMap((project) => {
      const own = sorted.filter((file) => file.project === project);
      return SHARING.has(project.name)
        ? own.sort((a, b) => rankOf(a) - rankOf(b) || a.moduleId.localeCompare(b.moduleId))
        : own;
    });
  }
}
