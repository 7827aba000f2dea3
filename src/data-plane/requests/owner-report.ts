/**
 * A forwarded request is recorded once, by the data plane where it arrived. The owner returns its part in a response header. It does so only
 * on request.
 */
import type { EndedRequest, OwnerReport } from '../../core/requests/ended-request.ts';
import { deliveryOf, requestStages } from '../../core/requests/stages.ts';
import { limits } from '../../lib/limits.ts';
import { shortened } from '../../lib/text.ts';

export const REPORT_HEADER = 'x-baton-report';

/** JSON in ASCII. */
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

/** Undefined: malformed. Only data planes can set the header. */
export function readReport(text: string): OwnerReport | undefined {
  try {
    const report = JSON.parse(text) as OwnerReport;
    return Array.isArray(report.stages) && typeof report.message === 'string' ? report : undefined;
  } catch {
    return undefined;
  }
}
