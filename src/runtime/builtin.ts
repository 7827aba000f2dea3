import { createRequire } from 'node:module';
import { process } from './node-globals.ts';

let load: NodeJS.Require | undefined;

/** Loads one of Node's modules at its first use. An import would load it at every boot. */
export const builtin = (id: string): unknown => (load ??= createRequire(process.execPath))(id);
