/** Connects to baton on Kubernetes, and checks its state. */
import assert from 'node:assert/strict';
import type { StatusView } from '../../../src/cli/commands/inspect/status.ts';
import { block } from '../../setup/manual.ts';
import { eventually, type Shell } from '../steps.ts';

export const SETTLE_MS = 180_000;
const SETS = ['control-plane', 'data-plane', 'worker'] as const;

export interface Size {
  readonly workers: number;
  readonly dataPlanes: number;
}

const connection = (): string[] => block('Kubernetes', 1).trim().split('\n');
const isSetup = (line: string): boolean => line.endsWith('&') || line.startsWith('export ');

/** The manual's commands that use the forwarded ports. */
export const firstCommands = (): string[] => connection().filter((line) => !isSetup(line));

/**
 * Forwards the ports and exports the variables as the manual does. Ends the earlier forwards, whose pods may
 * be gone.
 */
export async function connect(operator: Shell): Promise<void> {
  await operator(`touch /root/forwards; kill $(cat /root/forwards) 2>/dev/null || true
    while ss -ltn | grep -q ':7100 \\|:8080 '; do sleep 0.1; done
    ${connection().filter(isSetup).join('\n')}
    jobs -p >/root/forwards`);
  await eventually(
    () => operator("ss -ltn | grep '127.0.0.1:7100 '; ss -ltn | grep '127.0.0.1:8080 '"),
    20_000,
  );
}

/** Connects again if no replica responds. */
export async function statusOf(operator: Shell): Promise<StatusView> {
  const ask = (): Promise<string> => operator('baton status --json');
  return JSON.parse(await ask().catch(() => connect(operator).then(ask))) as StatusView;
}

/** `baton status` is healthy, with three voters and exactly these pods. */
export function untilHealthy(
  operator: Shell,
  size: Size = { workers: 2, dataPlanes: 2 },
): Promise<StatusView> {
  const pods = (set: string, count: number): string[] =>
    Array.from({ length: count }, (_, i) => `${set}-${i}`);
  const ids = (rows: readonly { readonly id: string }[]): string[] => rows.map(({ id }) => id).sort();
  return eventually(async () => {
    const status = await statusOf(operator);
    assert.equal(status.health, 'healthy', JSON.stringify(status.problems));
    assert.deepEqual(ids(status.replicas.filter(({ voter }) => voter)), pods('control-plane', 3));
    assert.deepEqual(ids(status.dataPlanes), pods('data-plane', size.dataPlanes));
    assert.deepEqual(ids(status.workers), pods('worker', size.workers));
    return status;
  }, SETTLE_MS);
}

export const rolledOut = (operator: Shell, sets: readonly string[] = SETS): Promise<string> =>
  operator(sets.map((set) => `kubectl -n baton rollout status --timeout=5m statefulset/${set}`).join('\n'));

/** @param path a JSONPath within a pod @returns its values by the pods' names */
export async function ofPods(operator: Shell, path: string): Promise<Record<string, string>> {
  const text = await operator(
    `kubectl -n baton get pods -o jsonpath='{range .items[*]}{.metadata.name}={${path}}{"\\n"}{end}'`,
  );
  return Object.fromEntries(
    [...text.matchAll(/^(.*?)=(.*)$/gm)].map(([, name = '', value = '']) => [name, value]),
  );
}

/** For a failed step. */
export const describePods = (operator: Shell): Promise<string> =>
  operator(`set +e; kubectl get nodes; kubectl -n baton get pods,pvc -o wide
    kubectl -n baton get events --sort-by=.lastTimestamp | tail -20
    for pod in $(kubectl -n baton get pods -o name); do
      echo "--- $pod"; kubectl -n baton logs --request-timeout=10s --all-containers --tail=12 $pod 2>&1 | cut -c1-300
    done`);
