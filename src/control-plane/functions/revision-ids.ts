/**
 * Gives a new revision its id from the leader's clock, when replica.ts proposes the command. A log index
 * would not do as an id. A restore, a recovery, or a data directory that was put back from a copy makes the
 * log use an index again, while workers and data planes still have the earlier revision under that id
 * (docs/internals/adr/0030-replaced-history.md).
 */
import type { ProposedCommand } from '../../core/model/metadata.ts';
import { revisionId } from '../../lib/ids.ts';
import type { ControlPlanePorts } from '../config.ts';

export function withRevisionId(
  command: ProposedCommand,
  { clock, nonce }: Pick<ControlPlanePorts, 'clock' | 'nonce'>,
): ProposedCommand {
  if (command.kind !== 'put-function' && command.kind !== 'restore-revision') return command;
  // Microseconds stay below 2^53 until the year 2255. The nonce separates two processes whose clocks show the
  // same time.
  const id = revisionId(Math.floor(clock.wall()) * 1_000 + (nonce % 1_000));
  return command.kind === 'put-function'
    ? { ...command, deployment: { ...command.deployment, id } }
    : { ...command, id };
}
