/** Bugs in making room. Unless it names other tests, each breaks a property of test/property/room. */
import type { Edit, Mutant } from '../mutant.ts';

function mutant(id: string, title: string, edit: Edit): Mutant {
  const tests = ['test/property/room'];
  return { id, group: 'placement', title, source: 'own', edits: [edit], checks: ['tests'], tests };
}

const NEVER_YIELDS: Edit = {
  file: 'src/core/leader/capacity/last-sandbox.ts',
  find: 'isChosen(node) || predecessors.every(',
  replace: 'predecessors.every(',
};
const NEVER_FAILS: Edit = {
  file: 'src/control-plane/functions/settler.ts',
  find: "wait.kind !== 'coming') throw",
  replace: "wait.kind !== 'coming' && laggards.length < 0) throw",
};

/** The property of the latest command catches these (test/sim/order/play.ts). */
const lastSandbox: readonly Mutant[] = [
  mutant('rollback-gets-no-room', 'a rollback fails, because the last sandbox does not yield', NEVER_YIELDS),
  {
    ...mutant('rollback-without-effect', 'a rollback succeeds, and the last sandbox serves on', NEVER_YIELDS),
    edits: [NEVER_YIELDS, NEVER_FAILS],
  },
].map((one) => ({ ...one, tests: ['test/sim/order/latest.test.ts'] }));

const moveWithoutReturn: Mutant = {
  ...mutant('move-without-return', 'a deployment moves a function that cannot leave a failing host', {
    file: 'src/core/leader/placing/moving.ts',
    find: 'return allowsFurther(s, named, desired, unplaced);',
    replace: 'return allowsFurther(s, named, desired, unplaced) || true;',
  }),
  tests: ['test/sim/growth/failing-host.test.ts'],
};

export const room: readonly Mutant[] = [
  ...lastSandbox,
  moveWithoutReturn,
  mutant('guess-stops-idle', 'a guessed size stops a sandbox in use', {
    file: 'src/core/leader/capacity/victims.ts',
    find: 'const known = { ...request, sizeMiB: knownMiB };',
    replace: 'const known = request;',
  }),
  mutant('guess-refuses-first', 'a guessed size refuses a first sandbox', {
    file: 'src/core/leader/placing/placing.ts',
    find: 'node.size.leastMiB(s.nowMs)',
    replace: 'node.sizeMiB',
  }),
  mutant('needless-victim', 'small sandboxes stop although a large one gives the room', {
    file: 'src/core/leader/capacity/victims.ts',
    find: 'if (isEnough(rest)) return false;',
    replace: 'if (isEnough(rest) && chosen.length === 0) return false;',
  }),
  mutant('futile-victims', 'sandboxes stop for a need that will not fit', {
    file: 'src/core/leader/capacity/victims.ts',
    find: 'if (!isEnough(rest)) continue;',
    replace: 'if (!isEnough(rest) && placed !== candidates.at(-1)) continue;',
  }),
  mutant('idle-min-is-victim', 'an idle sandbox of a minimum gives way', {
    file: 'src/core/leader/capacity/idle.ts',
    find: 'Math.max(min, rolloutFloor,',
    replace: 'Math.max(0 * min, rolloutFloor,',
  }),
  mutant('busy-min-is-victim', 'a busy sandbox of a minimum gives way', {
    file: 'src/core/leader/capacity/shares.ts',
    find: 'Math.max(1, node.min, ',
    replace: 'Math.max(1, ',
  }),
  mutant('trial-stops-serving', 'a deployment stops the sandbox that serves its function', {
    file: 'src/core/leader/capacity/victims.ts',
    find: '.ready - 1',
    replace: '.ready',
  }),
  mutant('volume-cut-short', 'a warm sandbox is killed while it saves to its volume', {
    file: 'src/core/leader/sandboxes/exit-time.ts',
    find: 'sandbox.volumes !== undefined',
    replace: 'sandbox.volumes === null',
  }),
  mutant('callers-behind-calls', 'a caller waits behind queued calls', {
    file: 'src/core/leader/scaling/precedence.ts',
    find: 'MAX_AHEAD = 8',
    replace: 'MAX_AHEAD = 0',
  }),
  mutant('calls-starve', 'queued calls get no place while callers wait', {
    file: 'src/core/leader/scaling/precedence.ts',
    find: 'CALLERS_TURNS = 3',
    replace: 'CALLERS_TURNS = Infinity',
  }),
];
