/** The manager of a host's processes: systemd, or the supervisor of `--no-systemd`. */
import type { StartedProcess } from '../../../os/process-identity.ts';
import type { HostProcess } from '../paths.ts';

/** `host` is the agent. */
export type Service = HostProcess | 'host';

/** Each method can be repeated. */
export interface Services {
  /** Brings the manager's own files up to date with this release. */
  install(): Promise<void>;
  /** Stops all services, the agent first and NATS last, and removes the manager's own files. */
  uninstall(): Promise<void>;
  /** From then on they are restarted when they exit. */
  start(services: readonly Service[]): Promise<void>;
  /** Returns when the process has exited. */
  stop(service: Service): Promise<void>;
  restart(service: Service): Promise<void>;
  /** Sends SIGHUP. */
  reloadNats(): Promise<void>;
  /** Undefined: it does not run. */
  processOf(service: Service): Promise<StartedProcess | undefined>;
  /** How often it has exited by itself. */
  exits(service: Service): Promise<number>;
  lastLines(service: Service): Promise<string>;
}
