import { describe, expect, it } from 'vitest';
import {
  decideJoin,
  decideRevocation,
  decideToken,
  hostWithSecret,
  isSpent,
  joinedBefore,
  tokenWithId,
  validToken,
} from '../../../src/core/hosts/admission.ts';
import { decideRemoval } from '../../../src/core/hosts/steps.ts';
import { HostTable } from '../../../src/core/metadata/host-table.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { JoinToken } from '../../../src/core/model/cluster/host.ts';
import { limits } from '../../../src/lib/limits.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { keysOf, NOW, refusalOf, World } from './world.ts';

const TOKEN: JoinToken = { hash: 't', isReplica: false, expiresMs: NOW + 1_000, uses: 1, used: 0 };
const SHOWN = { hash: 't', fingerprint: 'first' };

function applicant(address: string, isReplica = false): Parameters<typeof decideJoin>[1] {
  return { address, isReplica, secretHash: `new-${address}`, keys: keysOf(address, isReplica) };
}

function join(world: World, who: ReturnType<typeof applicant>): void {
  world.commit(decideJoin(world.table, who, TOKEN, () => 'sealed'));
}

describe('a join token', () => {
  it.each([
    ['expired', { expiresMs: NOW }, SHOWN, 'the join token expired on 2031-05-17 00:00:00 UTC'],
    ['used-up', { used: 1 }, SHOWN, 'the join token is used up: it admitted 1 host'],
    ['wrong-role', { isReplica: true }, SHOWN, 'the join token is for a replica host, not a worker host'],
    ['unknown', {}, { ...SHOWN, hash: 'x' }, 'the join token is unknown to this cluster'],
    [
      'wrong-authority',
      {},
      { ...SHOWN, fingerprint: 'x' },
      'the join token is for another authority than this cluster’s',
    ],
  ])('is refused as %s', (reason, change, shown, message) => {
    const world = new World(1);
    world.commit(decideToken(world.table, { ...TOKEN, ...change }, NOW));
    const refusal = refusalOf(() => validToken(world.table, shown, applicant('x'), NOW));
    expect(refusal).toMatchObject({ code: 'unauthorized', fields: { reason }, message });
    expect(refusal.hint).toContain('baton host token');
  });

  it('for workers admits no replica', () => {
    const world = new World(1);
    world.commit(decideToken(world.table, TOKEN, NOW));
    expect(refusalOf(() => validToken(world.table, SHOWN, applicant('x', true), NOW)).hint).toMatch(
      /^omit --replica/,
    );
  });

  it('admits as many hosts as it has uses', () => {
    const world = new World(1);
    world.commit(decideToken(world.table, { ...TOKEN, uses: 2 }, NOW));
    const use = (who: ReturnType<typeof applicant>): void =>
      world.commit(decideJoin(world.table, who, validToken(world.table, SHOWN, who, NOW), () => ''));
    use(applicant('x'));
    use(applicant('y'));
    expect(refusalOf(() => use(applicant('z'))).fields['reason']).toBe('used-up');
  });

  it('admits no further host once it is revoked, even if the clock is set back', () => {
    const world = new World(1);
    world.commit(decideToken(world.table, { ...TOKEN, uses: 9, used: 2 }, NOW));
    world.commit(decideRevocation(tokenWithId(world.table, 't')));
    const revoked = tokenWithId(world.table, 't');
    expect(refusalOf(() => validToken(world.table, SHOWN, applicant('x'), 0))).toMatchObject({
      fields: { reason: 'revoked' },
    });
    // A leader before 0.11 knows only the uses and the expiry.
    expect(isSpent(revoked, 0)).toBe(true);
    expect(decideRevocation(revoked)).toBeUndefined();
    expect(refusalOf(() => tokenWithId(world.table, 'x')).code).toBe('not-found');
  });

  it('replaces a spent one at the limit, and no valid one', () => {
    const world = new World(1);
    const tokens = Array.from({ length: limits.joinTokens }, (_, i) => ({
      ...TOKEN,
      hash: `${i}`,
      used: Number(i === 7),
    }));
    world.commit({ edit: { tokens } });
    world.commit(decideToken(world.table, TOKEN, NOW));
    expect([world.table.token('7'), world.table.listTokens().length]).toEqual([undefined, limits.joinTokens]);
    expect(refusalOf(() => decideToken(world.table, { ...TOKEN, hash: 'u' }, NOW)).code).toBe('no-capacity');
  });
});

describe('a join', () => {
  it('finds the same host when it is repeated, and is refused if it differs', () => {
    const world = new World(1);
    const who = applicant('x');
    join(world, who);
    expect(joinedBefore(world.table, who, who.keys)?.number).toBe(2);
    expect(refusalOf(() => joinedBefore(world.table, { ...who, address: 'y' }, who.keys)).code).toBe(
      'conflict',
    );
    expect(refusalOf(() => joinedBefore(world.table, who, keysOf('y', false))).code).toBe('conflict');
  });

  it.each([
    ['the address of a member', applicant('a'), 'a is already a member, as a replica host'],
    ['a name of the cluster', applicant('api.example'), 'api.example is a name of the whole cluster'],
    ['the key of a member', { ...applicant('x'), keys: keysOf('a', false) }, 'x has a key of host a'],
    ['an eighth replica', applicant('x', true), 'the cluster has 7 replicas, which is the limit'],
  ])('is refused for %s', (_case, who, message) => {
    expect(refusalOf(() => join(new World(7), who)).message).toBe(message);
  });

  it('never gets the number of a removed host, whose secret stays refused', () => {
    const world = new World(1);
    join(world, applicant('x'));
    world.commit(decideRemoval(world.facts, world.host('x'), false));
    join(world, { ...applicant('x'), secretHash: 'other' });
    expect(world.host('x').number).toBe(3);
    expect(refusalOf(() => hostWithSecret(world.table, 'new-x'))).toMatchObject({
      message: 'host x was removed from the cluster',
      fields: { reason: 'removed' },
    });
  });
});

describe('an unclaimed replica host', () => {
  function adopted(): World {
    const world = new World(3, 1);
    world.commit({ edit: { hosts: [{ ...world.host('b'), secretHash: '' }] } });
    return world;
  }

  it('is claimed only with its own keys', () => {
    const world = adopted();
    const stranger = { ...applicant('b', true), keys: keysOf('x', true) };
    expect(refusalOf(() => join(world, stranger)).code).toBe('already-exists');
    join(world, applicant('b', true));
    expect(hostWithSecret(world.table, 'new-b')).toMatchObject({ number: 2, state: 'active' });
  });

  it('blocks other joins and removals by name, but not its own removal', () => {
    const world = adopted();
    expect(refusalOf(() => join(world, applicant('x'))).message).toBe('cannot add x: no agent runs on b yet');
    expect(refusalOf(() => decideRemoval(world.facts, world.host('d'), false)).message).toContain('on b yet');
    expect(decideRemoval(world.facts, world.host('b'), false)).toBeDefined();
  });
});

describe('the table', () => {
  it('refuses an edit that was decided for another version', () => {
    const { table } = new World(1, 1);
    const late = {
      kind: 'edit-hosts',
      requestId: { base: 0, nonce: '' },
      version: 1,
      edit: { removed: [2] },
    } as const;
    expect(table.apply(late).outcome.kind).toBe('generation-mismatch');
    expect(table.list()).toHaveLength(2);
  });

  it('adds nothing to the state hash or to a snapshot while it is empty', () => {
    expect([new HostTable().hash(), new HostTable().snapshot()]).toEqual([[0, 0, 0, 0], {}]);
  });

  it('is the same after the log and a snapshot, and is in no backup', () => {
    const world = new World(2, 1);
    const edits = [
      { isShared: true, cluster: world.cluster, hosts: world.table.list(), tokens: [TOKEN] },
      { removed: [3] },
    ];
    const state = new MetadataState();
    for (const [i, edit] of edits.entries()) {
      const command = {
        kind: 'edit-hosts',
        requestId: { base: 0, nonce: `${i}` },
        version: i + 1,
        edit,
      } as const;
      state.apply(i + 1, decodeMetadataCommand(encodeMetadataCommand(command)));
    }
    const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
    expect(copy.hash()).toBe(state.hash());
    expect(copy.tables.hosts.snapshot()).toEqual(state.tables.hosts.snapshot());
    expect(hostWithSecret(copy.tables.hosts, 'secret-b')?.address).toBe('b');
    expect(refusalOf(() => hostWithSecret(copy.tables.hosts, 'secret-c')).fields['reason']).toBe('removed');
    expect([...state.backup()]).toEqual([]);
  });
});
