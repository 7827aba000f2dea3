/**
 * Adds the facts about a worker's process, such as its version and the expiry of its certificates, to the
 * reports that worker.ts sends. `InfoSchedule` adds them only every few seconds, so that other heartbeats
 * stay small. A hello, the report that introduces the worker to a leader, always gets them.
 */
import type { InfoSchedule } from '../core/model/messages/process-info.ts';
import type { WorkerReport } from '../core/model/messages/worker-report.ts';

/**
 * Returns the report, with the facts added if they are due. A hello contains a heartbeat, which gets them.
 */
export function withInfo(report: WorkerReport, schedule: InfoSchedule, nowMs: number): WorkerReport {
  if (report.kind === 'heartbeat') return schedule.addTo(report, nowMs);
  if (report.kind !== 'hello') return report;
  schedule.introduce(nowMs);
  return { ...report, heartbeat: schedule.addTo(report.heartbeat, nowMs) };
}
