/**
 * Implements ports/acme.ts. Its libraries take long to load, so import this module only in a cluster that
 * orders certificates.
 */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { getDomain } from 'tldts';
import type { Acme } from '../../ports/acme.ts';
import { checkHost } from './host-check.ts';
import { Session } from './session.ts';
import { publicJwkOf } from './transport.ts';

export const acme: Acme = {
  newKey: () =>
    generateKeyPairSync('ec', {
      namedCurve: 'P-256',
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    }).privateKey,
  thumbprintOf: (key) =>
    createHash('sha256')
      .update(JSON.stringify(publicJwkOf(key)))
      .digest('base64url'),
  registeredDomain: (host) => getDomain(host, { allowPrivateDomains: true }) ?? host,
  open: (login) => new Session(login),
  check: checkHost,
};
