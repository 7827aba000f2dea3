/** The order of the commands that change functions (docs/internals/adr/0090-the-latest-command-wins.md). */
import { SETTING_NAMES } from './settings.ts';

export const CHOICE_KINDS = ['deployment', 'rollback', 'traffic', 'deletion', 'restore'] as const;

export type ChoiceKind = (typeof CHOICE_KINDS)[number];

/** The parts of a function that commands choose one by one. `secrets` are those that come with the deployment of a preview. */
export const VALUE_NAMES: readonly ValueName[] = ['existence', 'traffic', 'secrets', ...SETTING_NAMES];

export type ValueName = 'existence' | 'traffic' | 'secrets' | (typeof SETTING_NAMES)[number];

/** A user's command that may choose values of a function. */
export interface Choice {
  /** The log index at which the command began. */
  readonly begunAt: number;
  readonly kind: ChoiceKind;
  /** The name of its token. */
  readonly token: string;
  /** The git commit of a deployment, as it is printed. Empty: it has none. */
  readonly commit: string;
  /** When its request reached the leader. */
  readonly wallMs: number;
}

export interface Order {
  readonly choice: Choice;
  /** False: its client knows nothing of the order, so it is applied even if it was overtaken. */
  readonly isRefusable: boolean;
  /** The values that the command chooses even if it does not change them. Absent in entries of 0.11, which choose all or none. */
  readonly stated?: readonly ValueName[];
  /** The function's `specIndex`, if the leader has seen that its routes do not start. */
  readonly unstartedAt?: number;
}

/** Of the commands that have chosen some values of a function, the one that began last. */
export interface LatestChoice {
  /** Of a function, or the pattern of a deleted preview's functions, such as `shop*--pr-12`. */
  readonly name: string;
  readonly choice: Choice;
  /** The function's generation after the command. 0: it was a deletion. */
  readonly generation: number;
  /** The deployed revision, or else the one with the most traffic. 0: it was a deletion. */
  readonly revision: number;
  /** The function does not exist now. */
  readonly isDeleted: boolean;
  /** Never empty. Absent in rows of 0.11, which stand for all values. */
  readonly values?: readonly ValueName[];
  /** The command's routes have not served yet, or its canary is running. */
  readonly isTentative?: true;
}
