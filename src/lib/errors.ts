/**
 * Operating errors: typed, with a stable code that callers may branch on, the fields that name what is wrong,
 * and a hint that says what to do. A message never repeats its cause; whoever prints walks the chain.
 */

/**
 * The codes of the API and the CLI. `npm run docs` generates docs/reference/errors.md from their comments,
 * which are Markdown, and a test fails for a code without its meaning, `@retry` and `@remedy`. api/errors.ts
 * gives each code its statuses.
 */
export type ErrorCode =
  /**
   * A field, flag or configuration key has an invalid value. `fields.path` names it.
   * @retry No.
   * @remedy Correct the value. The hint describes the valid ones.
   */
  | 'invalid-argument'
  /**
   * The function, revision, worker, token, artifact or file does not exist.
   * @retry No.
   * @remedy Check the name with `baton get functions`, `baton revisions NAME`, `baton get workers` or `baton
   * token list`. Upload a missing artifact again.
   */
  | 'not-found'
  /**
   * A token name, data directory or local cluster is already in use, or a restore found functions that are
   * not in the backup.
   * @retry No.
   * @remedy Choose another name or directory, or remove the existing object. Restore into a new cluster.
   */
  | 'already-exists'
  /**
   * The request conflicts with the current state. Usually a later command has overtaken it (the field
   * `overtakenBy`), `ifGeneration` does not match, or the request id was already used for another request.
   * @retry No.
   * @remedy Read the function again, then send the change with its current generation and a new request id.
   */
  | 'conflict'
  /**
   * The request id is older than any that the cluster remembers, so the outcome of an earlier attempt is
   * unknown.
   * @retry Not with this request id. With a new one, the change may be applied twice.
   * @remedy Check whether the change took effect. If it did not, send it with a new request id.
   */
  | 'request-expired'
  /**
   * An artifact, image or request body exceeds its [limit](limits.md).
   * @retry No.
   * @remedy Exclude files that the function does not need at run time, or deploy it as an image from a
   *   registry.
   */
  | 'too-large'
  /**
   * The cluster has no leader: an election is in progress, or a majority of the replicas is down.
   * @retry Safe.
   * @remedy Retry after a second. If the error persists, run `baton status` and start the missing replicas.
   */
  | 'no-leader'
  /**
   * The replica is not the leader, or lost leadership while it handled the request. `fields.leader` may name
   * the leader.
   * @retry Safe.
   * @remedy Retry on any replica. The CLI does this automatically.
   */
  | 'not-leader'
  /**
   * A majority of the replicas did not store the change or artifact in time. `fields.missing` names those
   * that did not respond.
   * @retry Safe with the same request id.
   * @remedy Start the missing replicas, or fix the errors in their logs, such as a full disk.
   */
  | 'no-quorum'
  /**
   * Leadership changed before the change was acknowledged. It may or may not take effect.
   * @retry Safe with the same request id.
   * @remedy Retry with the same request id; the CLI does so until its timeout. Otherwise, check the result
   *   once the cluster has a leader.
   */
  | 'outcome-unknown'
  /**
   * The new revision failed its trial start. `fields.log` has the function's own error and stack trace. A
   * release command that has run before is not undone.
   * @retry Safe, but a new deployment runs its release command again.
   * @remedy Fix the error in the log; `baton dev` runs the function locally. For a slow start, raise the
   *   function’s `startTimeoutMs`.
   */
  | 'trial-failed'
  /**
   * The [limit](limits.md) on functions, tags or tokens is reached, a deployment exceeds a
   * [quota](../operate/users.md#quotas), or a host is out of disk space or ports.
   * @retry Only after the cause is fixed.
   * @remedy Delete unused functions, tags or tokens, or free the resource that the message names.
   */
  | 'no-capacity'
  /**
   * The leader was just elected, and the workers have not reported to it in time.
   * @retry Safe.
   * @remedy Retry after a second. The CLI does this automatically.
   */
  | 'not-synced'
  /**
   * This version or host does not support the feature, or the image is for another platform.
   * @retry No.
   * @remedy Remove the key or flag, upgrade the cluster, or build the image for the workers. `baton doctor`
   *   checks a host.
   */
  | 'unsupported'
  /**
   * The API token is missing, wrong or revoked, or a TLS certificate was rejected.
   * @retry No.
   * @remedy Pass `--token`, set `BATON_TOKEN`, or send `Authorization: Bearer TOKEN`. For certificates, see
   *   [TLS](../operate/security.md#tls).
   */
  | 'unauthorized'
  /**
   * The token is valid, but its role or name prefix does not allow the request.
   * @retry No.
   * @remedy Use a [token](../operate/users.md#tokens) with the required role and prefix.
   */
  | 'forbidden'
  /**
   * A command came from a leader that has been replaced. Workers count and log these; no API call currently
   * returns this code.
   * @retry Safe.
   * @remedy None is needed after a failover. If it persists after a disaster recovery, stop the replicas of
   *   the old cluster.
   */
  | 'fenced'
  /**
   * A backup, artifact, image or state file fails its checksum or cannot be read by this version.
   * @retry Only after the cause is fixed.
   * @remedy Follow the hint: deploy the artifact again, use another backup, or upgrade the replica. See
   * [backup and recovery](../operate/backup.md).
   */
  | 'damaged'
  /**
   * A replica was started on the data directory of another replica or cluster.
   * @retry Only after the cause is fixed.
   * @remedy Correct `dataDir`, `cluster` or `replica` in its [configuration](configuration.md#control-plane).
   */
  | 'wrong-cluster'
  /**
   * `baton recover` found no usable state in the data directory.
   * @retry Only after the cause is fixed.
   * @remedy Move it away, and put a copy of the best survivor’s directory in its place. See [backup and
   *   recovery](../operate/backup.md#disaster-recovery).
   */
  | 'not-bootstrapped'
  /**
   * A file or socket operation failed. The message or the log has the system error.
   * @retry Safe with the same request id.
   * @remedy Check free disk space, permissions, and whether the port is already in use.
   */
  | 'io'
  /**
   * No response arrived before the deadline. The operation may still complete.
   * @retry Safe with the same request id.
   * @remedy Run `baton status` to find processes that are down, and check the result before you start a new
   *   request.
   */
  | 'timeout'
  /**
   * The target process is not subscribed on NATS: it is down or disconnected.
   * @retry Safe.
   * @remedy Run `baton status`, and check that process and its connection to NATS.
   */
  | 'no-responders'
  /**
   * The connection to a replica or to NATS failed or was lost.
   * @retry Safe with the same request id.
   * @remedy Retry on another replica; the CLI does this automatically. If the error persists, check the
   *   network and NATS.
   */
  | 'disconnected'
  /**
   * A required process or tool is not available, or the replicas do not all support the request yet. `baton
   * invoke` also reports a failed call with this code.
   * @retry Safe with the same request id. For `baton invoke`, see the [invocation error](#invocation-errors)
   *   in the message.
   * @remedy Check the server address, start the cluster, install the tool that the message names, or finish
   *   the upgrade.
   */
  | 'unavailable'
  /**
   * The caller canceled the operation or declined a confirmation, or the process is stopping.
   * @retry Safe with the same request id.
   * @remedy Run the command again if you still need it.
   */
  | 'canceled'
  /**
   * An unexpected error in baton. The details are in the replica's log, not in the response.
   * @retry Safe with the same request id.
   * @remedy Report it as a bug, with that log.
   */
  | 'internal';

export type ErrorFields = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

export class BatonError extends Error {
  override readonly name = 'BatonError';
  readonly code: ErrorCode;
  readonly fields: ErrorFields;
  readonly hint: string | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    options: { fields?: ErrorFields; hint?: string; cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.fields = options.fields ?? {};
    this.hint = options.hint;
  }
}

/** By name, because a prebuilt process (bin/prebuilt.ts) has its own copy of the class. */
export function isBatonError(error: unknown, code?: ErrorCode): error is BatonError {
  return (
    error instanceof Error &&
    error.name === 'BatonError' &&
    (code === undefined || (error as BatonError).code === code)
  );
}

const TRANSIENT: ReadonlySet<ErrorCode> = new Set([
  'no-leader',
  'not-leader',
  'no-quorum',
  'outcome-unknown',
  'not-synced',
  'unavailable',
  'timeout',
  'disconnected',
  'canceled', // sent by a replica that is stopping
]);

/**
 * Whether a call to the cluster may succeed if it is repeated, later or at another replica. The failed call
 * may have taken effect.
 */
export function isTransient(error: unknown): error is BatonError {
  return isBatonError(error) && TRANSIENT.has(error.code);
}

/** For a line of the form `state — hint`. */
export const withoutHint = (line: string): string => line.replace(/ — .*/, '');

/** The chain of messages, outermost first, joined by ": ", bounded in depth. */
export function explain(error: unknown): string {
  const parts: string[] = [];
  let current: unknown = error;
  for (let depth = 0; depth < 8 && current !== undefined && current !== null; depth++) {
    if (!(current instanceof Error)) {
      parts.push(typeof current === 'string' ? current : JSON.stringify(current));
      break;
    }
    parts.push(current.message);
    current = current.cause;
  }
  return parts.join(': ');
}
