import { process } from './node-globals.ts';

/** A polyfill may also replace the method. */
const uptime = process.uptime.bind(process);

/** The runtime's clock. `performance` loads further modules of Node at its first use. */
export const uptimeMs = (): number => uptime() * 1_000;
