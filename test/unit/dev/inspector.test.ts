import { expect, it, onTestFinished } from 'vitest';
import { Inspectors } from '../../../src/dev/inspector.ts';
import type { Packaged } from '../../../src/packaging/packaged.ts';
import { Folder } from '../cli/folder.ts';

const HANDLER = { keys: { command: [] } } as unknown as Packaged;

it('two sessions choose different ports, although no function has opened one yet', async () => {
  const folder = new Folder();
  onTestFinished(() => folder.remove());
  const addresses = new Set<string | undefined>();
  for (const session of ['shop', 'blog']) {
    const inspectors = await Inspectors.open(folder.at(session), undefined);
    await inspectors.withInspector({ name: 'api' }, HANDLER);
    addresses.add(inspectors.addressOf('api'));
  }
  expect(addresses.size).toBe(2);
});
