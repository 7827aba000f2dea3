/**
 * Packages the gateway of a Lambda project: the function that serves the project's routes at one address, and
 * passes each request to the function of its route (layout.ts). Its artifact is only the adapter
 * (adapter.ts), which reads the routes from a variable.
 */
import { packArtifact } from '../artifact/parts.ts';
import type { ShownPlan } from '../package-path.ts';
import { packagedPlan, type Packaged } from '../packaged.ts';
import { adapterEntries } from './adapter.ts';
import { adapterEntry } from './keys.ts';

export const GATEWAY_PLAN: ShownPlan = {
  kind: 'gateway',
  reasons: ['it serves the project’s routes at one address'],
  install: [],
  build: [],
  output: 'baton’s adapter',
  start: 'passes each request to the function of its route',
  unused: [],
};

export async function packageGateway(origin: string): Promise<Packaged> {
  const entry = adapterEntry();
  const entries = await adapterEntries(entry, { isGateway: true });
  const plan = {
    runtime: 'javascript',
    entry,
    command: [],
    sources: { files: [], trees: [] },
    notices: [],
  } as const;
  return packagedPlan(plan, await packArtifact(entries, {}), origin);
}
