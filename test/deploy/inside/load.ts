/** Runs a load for ../load.ts, and responds to each of its messages. */
import { Traffic, type TrafficOptions } from '../../hosts/traffic.ts';

const load = new Traffic(JSON.parse(process.argv[2] ?? '') as TrafficOptions);
process.on('message', ([method, address, servername]: ['add' | 'remove' | 'report', string, string?]) => {
  void Promise.resolve(load[method](address, servername)).then((result) => process.send?.(result ?? true));
});
process.send?.(true);
