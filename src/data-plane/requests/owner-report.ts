/**
 * Carries the owner's part of a request's record back to the data plane where the request arrived. A record
 * describes how a request went, and divides its time into stages. The owner is the data plane to which the
 * requests of a revision with a concurrency limit are forwarded.
 *
 * A forwarded request is recorded only once, by the first data plane. So that one sends `REPORT_HEADER`
 * (owner-attempt.ts), and the owner returns its stages in the same header (observed-request.ts).
 */
import type { EndedRequest, OwnerReport } from '../../core/requests/ended-request.ts';
import { deliveryOf, requestStages } from '../../core/requests/stages.ts';
import { limits } from '../../lib/limits.ts';
import { shortened } from '../../lib/text.ts';

export const REPORT_HEADER = 'x-baton-report';

/** Returns the report as JSON, with all other characters than printable ASCII escaped. */
export function writeReport(ended: EndedRequest): string {
  const report: OwnerReport = {
    isCold: ended.isCold,
    message: shortened(ended.message, limits.recordTextChars),
    stages: requestStages(ended).slice(1),
    ...deliveryOf(ended.sends),
  };
  return JSON.stringify(report).replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/**
 * Parses a report, and returns undefined if it is malformed. The check is shallow, because only data planes
 * can set the header.
 */
export function readReport(text: string): OwnerReport | undefined {
  try {
    const report = JSON.parse(text) as OwnerReport;
    return Array.isArray(report.stages) && typeof report.message === 'string' ? report : undefined;
  } catch {
    return undefined;
  }
}
