/**
 * Bugs that cut long responses or end sessions. Each names the rule of chaos/verifiers/sessions.ts that it
 * breaks in the simulator.
 */
import type { Edit, Mutant } from '../mutant.ts';

const STREAMS = 'src/core/dispatch/streams.ts';
const DISPATCH = 'src/core/dispatch/revision-dispatch.ts';
const SURPLUS = 'src/core/leader/sandboxes/surplus.ts';

function mutant(id: string, title: string, ...edits: Edit[]): Mutant {
  const tests = ['test/sim/sessions/sessions.test.ts'];
  return { id, group: 'autoscaler', title, source: 'own', edits, checks: ['tests'], tests };
}

export const sessions: readonly Mutant[] = [
  mutant(
    'job-ends-as-complete',
    'honest: a response is left to its sandbox, which ends it normally when it stops',
    {
      file: STREAMS,
      find: "kind === 'handler-events' || kind === 'program-body'",
      replace: "kind === 'handler-events'",
    },
  ),
  mutant('job-cut-before-timeout', 'uncut: a streamed job gets only the grace, and not its timeout', {
    file: STREAMS,
    find: 'Math.max(graceEndMs, sentMs + routing.timeoutMs)',
    replace: 'Math.max(graceEndMs, sentMs)',
  }),
  mutant(
    'falling-load-cuts-work',
    'uncut: a scale-down withdraws a busy sandbox for good, as in release 0.10',
    {
      file: SURPLUS,
      find: 'if (mayBeInUse && s',
      replace: 'if (mayBeInUse && keepsCallers(node.spec.routing) && s',
    },
    { file: SURPLUS, find: 'scaledAwayMs = s.nowMs', replace: 'scaledAwayMs = undefined' },
  ),
  mutant(
    'surplus-loses-sessions',
    'sessions: a surplus sandbox does not get the requests of its own sessions',
    {
      file: DISPATCH,
      find: 'if (keepsSessions) this',
      replace: 'if (keepsSessions && state.endpoint.isSurplus !== true) this',
    },
  ),
  mutant('surplus-gets-new-requests', 'shrinks: a surplus sandbox gets new requests, so it is never idle', {
    file: DISPATCH,
    find: 'isSound && state.endpoint.isSurplus !== true',
    replace: 'isSound',
  }),
  mutant('surplus-never-returns', 'max: new sandboxes start beside the surplus ones', {
    file: SURPLUS,
    find: '.slice(0, wanted)',
    replace: '.slice(wanted, wanted)',
  }),
  mutant(
    'callers-wait-for-surplus',
    'returns: a surplus sandbox counts toward the scale, and takes no requests',
    { file: SURPLUS, find: "again');\n    publishAs(s, placed, 'ready');", replace: "again');" },
  ),
  mutant(
    'subscribers-stay',
    'follows: the subscriptions of sessions wait for the old sandbox’s other responses',
    {
      file: STREAMS,
      find: 'revision.subscribersFollow === true',
      replace: 'revision.subscribersFollow === undefined',
    },
  ),
  mutant('endless-response-blocks', 'unblocked: an endless response keeps a replaced sandbox for ever', {
    file: STREAMS,
    find: 'sentMs + routing.timeoutMs',
    replace: 'sentMs + 6 * routing.timeoutMs',
  }),
  mutant(
    'election-keeps-old-revision',
    'a new leader takes the last responses of a replaced revision for its load',
    {
      file: 'src/core/leader/rollouts/rollout.ts',
      find: 'node.load === 0 || isLeftOver',
      replace: 'node.load === 0 && isLeftOver',
    },
  ),
  mutant('last-sandbox-stays-surplus', 'zero: the last sandbox of a function with sessions stays surplus', {
    file: SURPLUS,
    find: 'isUnused(s, placed, live) &&',
    replace: 'isUnused(s, placed, live) && s.revisions.get(placed.revision)?.desired !== 0 &&',
  }),
  mutant('busy-sandbox-goes-first', 'a scale-down keeps an idle sandbox, and takes the busy one', {
    file: 'src/core/leader/scaling/shrink.ts',
    find: "['starting', 'idle', 'busy']",
    replace: "['starting', 'busy', 'idle']",
  }),
  mutant(
    'late-request-is-cut',
    'a request that arrives just before a scale-down’s withdrawal gets only the grace',
    {
      file: SURPLUS,
      find: 'return isListed && mayReturn',
      replace: 'return isListed && node.load === 0 && mayReturn',
    },
  ),
  mutant('surplus-keeps-its-room', 'a surplus sandbox gives way to no other function', {
    file: 'src/core/leader/capacity/ranks.ts',
    find: "state === 'surplus', mostOf: () => Infinity",
    replace: "state === 'surplus', mostOf: () => 0",
  }),
];
