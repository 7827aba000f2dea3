/**
 * OpenFaaS's watchdog listens before the function behind it does, and returns 500 until then:
 * https://github.com/openfaas/of-watchdog
 */
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import { imageProgram } from '../../images/image-program.ts';
import { allListeners } from '../inspection/listeners.ts';

/** @returns the port of the function, if the image has a watchdog in HTTP mode */
export function watchdogUpstream({ artifactDir, spec }: StartRequest): number | undefined {
  if (spec.runtime !== 'image') return undefined;
  const all = [
    ...imageProgram(artifactDir, spec).env,
    ...spec.env.map(({ name, value }) => `${name}=${value}`),
  ];
  const valueOf = (name: string): string | undefined =>
    all.findLast((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
  if (valueOf('mode') !== 'http' || !(valueOf('function_process') ?? valueOf('fprocess'))) return undefined;
  const url = valueOf('http_upstream_url') || (valueOf('upstream_url') ?? '');
  return Number(/^http:\/\/(?:127\.0\.0\.1|localhost|0\.0\.0\.0|\[::1\]):(\d+)/.exec(url)?.[1]) || undefined;
}

/** False also where the host sees none of the jail's ports, as with gVisor's own network stack. */
export function isPortClosed(pid: number | undefined, port: number): boolean {
  const listeners = allListeners(`/proc/${pid}`);
  return listeners.length > 0 && listeners.every((one) => one.port !== port);
}
