/**
 * The database of all simulated functions. It may refuse a host's connections, or drop them, while the host
 * itself responds.
 */
import type { Scripted } from '../sim-http.ts';
import type { World } from '../world.ts';

const CONNECT_TIMEOUT_MS = 3_000;
/** The default of a worker. */
const START_TIMEOUT_MS = 10_000;

export type DatabaseFault = 'refused' | 'dropped' | 'dropped for 10 s' | 'unavailable' | 'hanging';

const RESPONSES: Readonly<Record<DatabaseFault, Scripted>> = {
  refused: { status: 500, takesMs: 2 },
  dropped: { status: 500, takesMs: CONNECT_TIMEOUT_MS },
  'dropped for 10 s': { status: 500, takesMs: 10_000 },
  /** The function reports a refusal as a program does that still loads. */
  unavailable: { status: 503, takesMs: 2 },
  /** The function has no timeout of its own. */
  hanging: { takesMs: 3_600_000, mayTimeOut: true },
};

/**
 * Requests to `/db` use it. So do all commands, and functions named `eager…` while they load. `/error` always
 * fails, and `/slow` takes 8 s.
 */
export class SimDatabase {
  /** By worker. */
  readonly faults: Map<string, DatabaseFault> = new Map();
  readonly requests: { readonly name: string; readonly worker: string; readonly atMs: number }[] = [];
  readonly commands: { readonly kind: string; readonly worker: string }[] = [];

  constructor(world: World) {
    const { sandboxes, scheduler } = world;
    const { script: asPlanned } = sandboxes;
    sandboxes.script = (name, request, revision) => {
      const { address, target } = request;
      if (target.endsWith('/planned')) return asPlanned(name, request, revision);
      const worker = address.split(':')[1] ?? '';
      const fault = this.faults.get(worker);
      this.requests.push({ name, worker, atMs: world.nowMs });
      if (target.endsWith('/error')) return RESPONSES.refused;
      if (target.endsWith('/slow')) return { takesMs: 8_000 };
      return fault !== undefined && target.endsWith('/db') ? RESPONSES[fault] : { takesMs: 20 };
    };
    sandboxes.failedLoad = (name, worker) => {
      const fault = this.faults.get(worker);
      if (fault === undefined || !name.startsWith('eager')) return undefined;
      return new Promise((_resolve, reject) => {
        scheduler.after(fault === 'refused' ? 2 : START_TIMEOUT_MS, () => reject(new Error(fault)));
      });
    };
    sandboxes.commandOf = (_sandbox, { kind }, { id: worker }) => {
      const fault = this.faults.get(worker);
      this.commands.push({ kind, worker });
      if (fault !== undefined) return { takesMs: fault === 'refused' ? 100 : 40_000, exitStatus: 1 };
      return { takesMs: kind === 'process' ? undefined : 100 };
    };
  }
}
