/** Specifies the access of functions over random deployments and deletions, during an upgrade. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { CAPABILITIES } from '../../../src/core/model/capabilities.ts';
import { decodeMetadataSnapshot, encodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { put, remove } from '../../unit/metadata/commands.ts';

const BOUNDS = { functions: 2, requestIds: 100 };

const step = fc.record({
  isDeletion: fc.boolean(),
  name: fc.constantFrom('a', 'b', 'c', 'd'),
  access: fc.constantFrom(undefined, undefined, 'public' as const, 'key' as const, 'internal' as const),
});

/** The reference implementation: the access of each function, and that of the deleted names, oldest first. */
class Reference {
  readonly functions = new Map<string, string>();
  deleted: (readonly [name: string, access: string])[] = [];

  deploy(name: string, stated: string | undefined): void {
    if (!this.functions.has(name) && this.functions.size === BOUNDS.functions) return;
    this.functions.set(
      name,
      stated ?? this.functions.get(name) ?? new Map(this.deleted).get(name) ?? 'public',
    );
    this.deleted = this.deleted.filter(([other]) => other !== name);
  }

  delete(name: string, isUpgraded: boolean): void {
    const access = this.functions.get(name) ?? 'public';
    this.functions.delete(name);
    if (isUpgraded && access !== 'public')
      this.deleted = [...this.deleted, [name, access] as const].slice(-BOUNDS.functions);
  }
}

it('only the latest names that were deleted after the upgrade keep their access, also over snapshots', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), fc.nat(15), (steps, upgradeAt) => {
      const state = new MetadataState(BOUNDS);
      let restored = new MetadataState(BOUNDS);
      const reference = new Reference();
      for (const [i, { isDeletion, name, access }] of steps.entries()) {
        const isUpgraded = i >= upgradeAt;
        const command = {
          ...(isDeletion ? remove(name) : { ...put(name), ...(access && { settings: { access } }) }),
          clusterVersion: CAPABILITIES.deletedNames - (isUpgraded ? 0 : 1),
        };
        if (isDeletion) reference.delete(name, isUpgraded);
        else reference.deploy(name, access);
        for (const replica of [state, restored]) replica.apply(i + 1, command);

        const functions = state.list().map((one) => [one.name, one.settings?.access ?? 'public'] as const);
        expect(new Map(functions)).toEqual(reference.functions);
        const snapshot = restored.snapshot();
        const { deletedNames = [] } = snapshot;
        expect(deletedNames.map((row) => [row.name, row.settings.access])).toEqual(reference.deleted);
        restored = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(snapshot)), BOUNDS);
        expect(restored.hash()).toBe(state.hash());
      }
    }),
    { seed: 110, numRuns: 40 },
  );
});
