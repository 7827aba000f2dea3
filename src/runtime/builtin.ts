import { createRequire } from 'node:module';

/** Loads one of Node's modules at its first use. An import would load it at every boot. */
export const builtin: (id: string) => unknown = createRequire('/');
