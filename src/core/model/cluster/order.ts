/**
 * The types for the order of the commands that change functions. If two overlap, the one that began last
 * wins, however long each takes (docs/internals/adr/0090-the-latest-command-wins.md). A command chooses
 * values of a function, such as its traffic or a setting. It is overtaken if a later one has already chosen
 * such a value. order-table.ts applies the rule.
 */
import { SETTING_NAMES } from '../functions/settings.ts';

export const CHOICE_KINDS = ['deployment', 'rollback', 'traffic', 'deletion', 'restore'] as const;

export type ChoiceKind = (typeof CHOICE_KINDS)[number];

/**
 * The parts of a function that commands choose one by one. `secrets` are those that come with the deployment
 * of a preview, which is a temporary copy of a function.
 */
export const VALUE_NAMES: readonly ValueName[] = ['existence', 'traffic', 'secrets', ...SETTING_NAMES];

export type ValueName = 'existence' | 'traffic' | 'secrets' | (typeof SETTING_NAMES)[number];

/** A user's command that may choose values of a function. */
export interface Choice {
  /** The log index at which the command began. */
  readonly begunAt: number;
  readonly kind: ChoiceKind;
  /** The name of its token. */
  readonly token: string;
  /** The git commit of a deployment, as it is printed, or empty if it has none. */
  readonly commit: string;
  /** When its request reached the leader. */
  readonly wallMs: number;
}

/** The facts about its place in the order that the leader adds to a command. */
export interface Order {
  readonly choice: Choice;
  /**
   * This is false if the client knows nothing of the order. The command is then applied even if it was
   * overtaken.
   */
  readonly isRefusable: boolean;
  /**
   * The values that the command chooses even if it does not change them. Log entries of release 0.11 lack the
   * list, and choose all values or none.
   */
  readonly stated?: readonly ValueName[];
  /**
   * The log index of the function's last change, if the leader has seen that the revisions which got traffic
   * in it do not start.
   */
  readonly unstartedAt?: number;
}

/** The command that began last, among those that have chosen some values of a function. */
export interface LatestChoice {
  /** The name of a function, or the pattern of a deleted preview's functions, such as `shop*--pr-12`. */
  readonly name: string;
  readonly choice: Choice;
  /** The function's generation (count of changes) after the command, or 0 after a deletion. */
  readonly generation: number;
  /** The deployed revision, or else the one with the most traffic. It is 0 after a deletion. */
  readonly revision: number;
  /** The function does not exist now. */
  readonly isDeleted: boolean;
  /**
   * The values that the command has chosen, at least one. Rows of 0.11 lack the list, and stand for all
   * values.
   */
  readonly values?: readonly ValueName[];
  /**
   * The command's choice of traffic may still fail: its revisions have not served yet, or are getting traffic
   * in steps.
   */
  readonly isTentative?: true;
}
