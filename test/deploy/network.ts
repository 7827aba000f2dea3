/** The one switch of a part. Its machines reach each other and nothing else. */
import { Switch } from '../../cluster/testbed/hosts/switch.ts';

const shared = new Switch();
let opening: Promise<void> | undefined;

/** @returns the file of a new network namespace */
export async function plugIn(address: string): Promise<string> {
  await (opening ??= shared.open());
  return shared.plugIn(address);
}

export const unplug = (address: string): Promise<void> => shared.unplug(address);
