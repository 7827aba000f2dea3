/**
 * Serves the paths that belong to the data plane itself: `/healthz`, `/readyz` and `/metrics`. reception.ts
 * calls it for requests to the admin port, which serves only these paths, and to the port for callers of
 * functions.
 *
 * `/readyz` takes two query parameters for stricter checks. `?joined` requires that the data plane has
 * reached a leader at some time with its present configuration. `?connected` requires that it has contact
 * with a leader now.
 */
import { LOWER_FENCE_MESSAGE } from '../../core/model/messages/lower-beacons.ts';
import { expirySeries, type ProcessFacts } from '../../core/model/messages/process-info.ts';
import { unreachable } from '../../lib/assert.ts';
import { METRICS_CONTENT_TYPE } from '../../lib/exposition.ts';
import type { InboundRequest } from '../../ports/http-front.ts';
import { respondText } from '../http/answers.ts';
import type { DataPlaneConfig, DataPlanePorts } from '../config.ts';
import type { FunctionSeries } from '../monitoring/function-series.ts';
import type { InvocationContext } from '../invocation/context.ts';
import type { FirstPull } from '../https/certificate-copy.ts';
import type { LeaderLink } from '../leader/leader-link.ts';
import type { DataPlaneFigures, DataPlaneMetrics } from '../monitoring/metrics.ts';
import type { OwnPath } from './routing.ts';
import type { Tables } from '../tables/tables.ts';

export interface OwnPathSources {
  readonly config: DataPlaneConfig;
  readonly context: InvocationContext;
  readonly tables: Tables;
  readonly link: LeaderLink;
  readonly metrics: DataPlaneMetrics;
  readonly functionSeries: FunctionSeries;
  readonly isReady: () => boolean;
  readonly hasJoined: () => boolean;
  /** Returns the progress of the first pull of the certificates for domains. */
  readonly firstPull: () => FirstPull;
  readonly figures: () => DataPlaneFigures;
  readonly processMetrics: DataPlanePorts['processMetrics'];
  readonly facts?: ProcessFacts | undefined;
}

/** Returns the reason why `/readyz` fails, or undefined if there is none besides `isReady`. */
function whyNotReady(
  target: string,
  { link, tables, facts, hasJoined, firstPull }: OwnPathSources,
): string | undefined {
  if (link.rejectsLeader) return LOWER_FENCE_MESSAGE;
  const query = new URLSearchParams(target.split('?')[1]);
  if (query.has('joined') && !hasJoined()) return 'it has not reached a leader with this configuration';
  const needsLeader = query.has('connected') && query.get('connected') !== 'false';
  if (needsLeader && !link.heardLately) return 'it has no contact with a leader';
  if (needsLeader && tables.endpoints.awaitsFirstReply)
    return 'it lacks endpoints, and the leader has not replied';
  if (needsLeader ? firstPull() !== 'done' : firstPull() === 'missing')
    return 'it has not received all certificates yet';
  return facts?.expiryProblem();
}

export async function serveOwnPath(
  request: InboundRequest,
  callId: string,
  path: OwnPath,
  sources: OwnPathSources,
): Promise<void> {
  switch (path) {
    case '/healthz':
      return respondText(request, callId, 200, 'text/plain', 'ok\n');
    case '/readyz': {
      const { link, isReady } = sources;
      const reason = whyNotReady(request.target, sources);
      const state = { ready: isReady() && reason === undefined, leader: link.heardLately, reason };
      const status = state.ready ? 200 : 503;
      return respondText(request, callId, status, 'application/json', `${JSON.stringify(state)}\n`);
    }
    case '/metrics': {
      const { metrics, functionSeries, context } = sources;
      const text =
        ((await sources.processMetrics?.()) ?? '') +
        metrics.render(sources.figures()) +
        (await functionSeries.text(context.clock)) +
        expirySeries(sources.facts);
      return respondText(request, callId, 200, METRICS_CONTENT_TYPE, text);
    }
    default:
      return unreachable(path, 'path');
  }
}
