/** Adds a worker's version and certificate expiry to its reports. */
import type { InfoSchedule } from '../core/model/process-info.ts';
import type { WorkerReport } from '../core/model/worker-report.ts';

export function withInfo(report: WorkerReport, schedule: InfoSchedule, nowMs: number): WorkerReport {
  if (report.kind === 'heartbeat') return schedule.addTo(report, nowMs);
  if (report.kind !== 'hello') return report;
  schedule.reset();
  return { ...report, heartbeat: schedule.addTo(report.heartbeat, nowMs) };
}
