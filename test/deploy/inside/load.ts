/** Runs a load for ../load.ts, and responds to each of its messages. */
import { Load } from '../../hosts/load.ts';

const [name = '', ca = ''] = process.argv.slice(2);
const load = new Load(name, ca);
process.on('message', ([method, address, servername]: ['add' | 'remove' | 'finish', string, string?]) => {
  void Promise.resolve(load[method](address, servername)).then((result) => process.send?.(result ?? true));
});
process.send?.(true);
