/** A scenario as a script that a person can follow on a real cluster. */
import { nameOf, type Flaw, type Scenario, type Step } from './scenario.ts';

const FLAWS: Readonly<Record<Flaw, string>> = {
  broken: 'its starts fail',
  slow: 'its starts are slow',
  failsOnce: 'its next start fails',
  hangs: 'its starts time out',
};

function actionOf({ kind, app, stream }: Step): string {
  const name = nameOf(app);
  const actions: Record<Step['kind'], string> = {
    call: `one caller calls ${name}`,
    steady: `a caller keeps calling ${name}`,
    leave: `the callers and streams of ${name} leave`,
    burst: `a burst of callers hits ${name}${stream === undefined ? '' : `, and leaves three ${stream} streams`}`,
    stream: `a caller opens an endless ${stream ?? 'GET'} stream of ${name}`,
    visitors: `visitors keep opening and closing ${stream ?? 'GET'} streams of ${name}`,
    queued: `a long ${stream === undefined ? '' : 'streaming '}call of ${name} is queued`,
    long: `a caller sends a long request to ${name}`,
    poll: `a caller sends a long poll to ${name}`,
    deploy: `baton deploy ${name}`,
    untried: `baton deploy ${name} --no-trial`,
    rollback: `baton rollback ${name}`,
    split: `baton traffic ${name}, half to an earlier revision`,
    traffic: `baton traffic ${name}, all to an earlier revision`,
    secret: `baton secret set ${name}`,
    restart: `baton restart ${name}`,
    drain: `the worker of ${name} is drained for a while`,
    loseWorker: `the worker of ${name} is lost for a while`,
    break: `the chosen code of ${name} ceases to start`,
  };
  return actions[kind];
}

export function describeStep(step: Step): string {
  const { flaw, killMs } = step;
  const kill = killMs === undefined ? '' : `; the leader is killed after ${killMs} ms`;
  return `${actionOf(step)}${flaw === undefined ? '' : ` (${FLAWS[flaw]})`}${kill}`;
}

export function scriptOf({ seed, slots, features, apps, steps }: Scenario): string[] {
  return [
    `seed ${seed}: room for ${slots} ${features.includes('quota') ? 'in all' : 'on a worker'} [${features.join(', ')}]`,
    ...apps.map((keys, app) => `  ${nameOf(app)} [${keys.join(', ')}]`),
    ...steps.map((step) => `  ${describeStep(step)}; wait ${step.pauseS} s`),
  ];
}
