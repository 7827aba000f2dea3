/**
 * The replicated table that makes each run (`baton run`) and each release command of a deployment start at
 * most once (docs/internals/adr/0058-tasks.md). The leader commits a `claim-task` before it lets a sandbox
 * begin. A retry with the same request id gets the first outcome, which names the one sandbox that may begin.
 * The rows are the open release commands, so that those of a function run one at a time.
 *
 * A release command runs before a deployment's first sandbox, for example to migrate a database. It is open
 * until a leader has recorded its end, or until a later release command finds that its time is up.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, type Lanes } from '../../lib/lanes.ts';
import type { BackupEntry, ClaimTask, EndRelease, OpenRelease } from '../model/metadata.ts';
import { canonical } from '../model/canonical.ts';
import type { Executed, ReplicatedTable } from './table.ts';

type Command = ClaimTask | EndRelease;

interface Snapshot {
  readonly releases?: readonly OpenRelease[];
}

export class ReleaseTable implements ReplicatedTable<Command, Snapshot> {
  readonly kinds = ['claim-task', 'end-release'] as const;
  readonly #rows = new Map<FunctionName, OpenRelease>();

  /** Returns the function's last release command, if that is still open. */
  of(name: FunctionName): OpenRelease | undefined {
    return this.#rows.get(name);
  }

  list(): readonly OpenRelease[] {
    return [...this.#rows.values()];
  }

  apply(command: Command): Executed {
    const { name, sandbox } = command;
    if (command.kind === 'end-release') {
      if (this.of(name)?.sandbox === sandbox) this.#rows.delete(name);
      return { outcome: { kind: 'done' } };
    }
    const { worker, release } = command;
    if (release !== undefined) {
      // A new release command must name the open one as over (`follows`), if there is one.
      const open = this.of(name);
      if (open !== undefined && open.sandbox !== release.follows)
        return { outcome: { kind: 'out-of-order' } };
      for (const row of this.list()) if (row.untilMs < release.atMs) this.#rows.delete(row.name);
      this.#rows.set(name, { name, sandbox, worker, untilMs: release.untilMs });
    }
    return { outcome: { kind: 'claimed', sandbox, worker } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint(command: Command): number {
    return hashLane(canonical([command.name, command.kind === 'claim-task' ? command.digest : 'end']));
  }

  snapshot(): Snapshot {
    return this.#rows.size === 0 ? {} : { releases: this.list() };
  }

  restore({ releases = [] }: Snapshot): void {
    for (const row of releases) this.#rows.set(row.name, row);
  }

  hash(): Lanes {
    return this.list().reduce<Lanes>((sum, row) => addLanes(sum, hashText(canonical(row))), [0, 0, 0, 0]);
  }

  /** A backup has no rows, because a restored cluster runs no release command. */
  backup(): Iterable<BackupEntry> {
    return [];
  }
}
