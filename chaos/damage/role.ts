/** The part of the scenario `damage` that differs between the processes of a host. */
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import type { HostStage } from '../hosts/stage.ts';
import type { Code } from './code.ts';
import type { Ending, Victim } from './victim.ts';

export interface Scene {
  readonly stage: HostStage;
  readonly code: Code;
  readonly victim: Victim;
  /** A sound host, which has the leaders between the rows. */
  readonly other: HostMachine;
  /** Fails the run. */
  readonly onSpread: (finding: string) => void;
}

export interface Role {
  readonly endings: readonly Ending[];
  /** The manual's command that repairs an exception. */
  readonly reset?: string;
  /** Runs before each damage, while the process is down. */
  arrange?(): Promise<void>;
  /** Makes the process use its files. @returns the failure, or an empty text */
  probe(): Promise<string>;
  /** Whether the guarantees name this failure as an exception. */
  isException?(kind: string, failure: string): boolean;
  /** Checks that the damage has not reached the other hosts. @returns as `probe` */
  probeOthers?(): Promise<string>;
}
