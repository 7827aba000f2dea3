/** The functions of the scenario. Each phase gets new copies, so that it inherits no scale and no backlog. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sendSignal } from '../../src/hosting/processes.ts';
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { holdsWithin } from '../../src/lib/waiting.ts';
import { startTime } from '../../src/os/process-identity.ts';
import type { RecordedSandbox } from '../histories/worker-record.ts';
import type { Play } from '../play.ts';
import { sandboxesOf } from '../views.ts';

/** CPU time of a request, and of the handler's module. The variable `LOAD_MS` sets that of any start. */
const WORK_MS = 50;
const LOAD_MS = 300;
const DRAIN_MS = 3_000;
const TIMEOUT_MS = 90_000;

const COMPUTES = `function usedMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
function spin(ms) {
  const beganMs = usedMs();
  while (usedMs() - beganMs < ms);
}
spin(Number(process.env.LOAD_MS ?? ${LOAD_MS}));
export default (_request, env) => {
  spin(${WORK_MS});
  return new Response(env.BATON_SANDBOX);
};
`;

const FLASK = `import os, time
from flask import Flask

app = Flask(__name__)

def spin(ms):
    began = time.process_time()
    while time.process_time() - began < ms / 1000:
        pass

spin(int(os.environ.get("LOAD_MS", 0)))

@app.route("/")
def compute():
    spin(${WORK_MS})
    return os.environ["BATON_SANDBOX"]
`;

/** Functions that compute, and respond with the id of their sandbox. */
export type Kind = 'handler' | 'flask' | 'unlimited';

export interface Keys {
  readonly min: number;
  readonly max?: number;
  readonly env?: Readonly<Record<string, string>>;
  readonly selector?: Readonly<Record<string, string>>;
}

/** Deploys the originals, which get no request. baton itself chooses gunicorn and its concurrency limit. */
export async function deployOriginals({ stage }: Play): Promise<void> {
  const handler = join(stage.directory, 'computes.mjs');
  const flask = join(stage.directory, 'flask-app');
  writeFileSync(handler, COMPUTES);
  mkdirSync(flask);
  writeFileSync(join(flask, 'app.py'), FLASK);
  writeFileSync(join(flask, 'requirements.txt'), 'flask==3.1.0\ngunicorn==23.0.0\n');
  const deploy = (path: string, kind: Kind, ...flags: string[]): Promise<unknown> =>
    stage.baton('deploy', path, '--name', kind, '--no-trial', ...flags);
  await Promise.all([
    deploy(handler, 'handler', '--concurrency', '1'),
    deploy(handler, 'unlimited'),
    deploy(flask, 'flask'),
  ]);
}

/** Resolves when the copy has its `min` sandboxes. */
export async function deployCopy(play: Play, kind: Kind, name: string, keys: Keys): Promise<void> {
  const { stage, observer } = play;
  const { spec } = await stage.api.call('getFunction', { name: kind });
  await stage.api.mutate('putFunction', { function: spec && { ...spec, name, ...keys }, trial: false });
  await stage.until(
    `the sandboxes of ${name}`,
    TIMEOUT_MS,
    () => sandboxesOf(observer, name).length >= keys.min,
  );
}

/**
 * Resolves when its sandboxes have exited. Those that still work for departed callers are killed, which saves
 * minutes.
 */
export async function deleteFunction({ stage, observer }: Play, name: string): Promise<void> {
  const remaining = (): RecordedSandbox[] =>
    [...observer.workers.values()]
      .flatMap(({ sandboxes }) => sandboxes)
      .filter((one) => one.function === name);
  const isGone = (): boolean => remaining().length === 0;
  await stage.api.mutate('deleteFunction', { name });
  await holdsWithin(systemClock, isGone, { everyMs: POLL_MS, timeoutMs: DRAIN_MS, signal: stage.signal });
  observer.read();
  for (const { pid } of remaining()) {
    const startedAt = pid > 0 ? startTime(pid) : undefined;
    if (startedAt !== undefined) sendSignal({ pid, startedAt }, 'SIGKILL');
  }
  await stage.until(`the last sandbox of ${name} to exit`, TIMEOUT_MS, isGone);
}
