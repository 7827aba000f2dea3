/** The cipher suites of baton's servers. */
import { DEFAULT_CIPHERS } from 'node:tls';

/**
 * Every peer of TLS 1.3 has it (RFC 8446, section 9.1). Node prefers AES-256, which costs a large response a
 * sixth more CPU.
 */
const PREFERRED = 'TLS_AES_128_GCM_SHA256';

const hasOwnList = /--tls[-_]cipher[-_]list/.test([...process.execArgv, process.env['NODE_OPTIONS']].join());
const rankOf = (suite: string): number => (suite === PREFERRED && !hasOwnList ? 0 : 1);

/** Node's suites, with that one first. An operator's list keeps its order. */
export const CIPHERS: string = DEFAULT_CIPHERS.split(':')
  .toSorted((a, b) => rankOf(a) - rankOf(b))
  .join(':');
