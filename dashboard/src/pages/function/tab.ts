import type { api } from '../../lib/api.ts';
import type { Loaded } from '../../lib/poll.ts';

export interface TabProps {
  readonly fn: api.FunctionMessage;
  /** Its only row is this function. */
  readonly metrics: Loaded<api.ListMetricsReply>;
}
