/**
 * A voucher proves to a data plane that a request comes from a function, or from the holder of an API token:
 *
 *   KIND NAME PREFIX* EXPIRY SIGNATURE [KEY SIGNATURE]
 *
 * Workers and replicas derive the Ed25519 key from `tokens.worker`. Data planes receive only the public key,
 * from the leader. A removed host still knows that token. So a process with `tls.peers` adds its own public
 * key and a signature with it, and a data plane with `tls.peers` accepts only the listed keys.
 */
import {
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  sign,
  verify,
  type KeyObject,
} from 'node:crypto';
import type { CallerIdentity } from '../core/model/functions/access.ts';
import { limits } from '../lib/limits.ts';

/** The DER encoding of an Ed25519 private key, up to its 32 bytes (RFC 8410, section 10.3). */
const PKCS8_HEAD = Buffer.from('302e020100300506032b657004220420', 'hex');
const VOUCHER =
  /^((function|token) ([\w.-]{1,128}) ([a-z0-9-]{0,63})\* (\d{1,15})) ([\w-]{86})(?: ([\w-]{1,800}) ([\w-]{1,800}))?$/;

export interface Voucher {
  readonly caller: CallerIdentity;
  /** It is valid for functions whose names begin with this. */
  readonly prefix: string;
  /** Wall clock. */
  readonly expiresMs: number;
  /** The key of the process that signed it, as in `tls.peers`. */
  readonly signer: string | undefined;
}

/** The part of tls/identity.ts that signs. */
interface Member {
  readonly peerKey: KeyObject | undefined;
}

export class VoucherSigner {
  /** In base64url. */
  readonly publicKey: string;
  readonly #key: KeyObject;
  readonly #member: Member | undefined;

  constructor(cluster: string, workerToken: string, member?: Member) {
    this.#member = member;
    const seed = createHmac('sha256', workerToken).update(`baton voucher ${cluster}`).digest();
    this.#key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, seed]), format: 'der', type: 'pkcs8' });
    this.publicKey = createPublicKey(this.#key).export({ format: 'jwk' }).x ?? '';
  }

  sign(kind: 'function' | 'token', name: string, prefix: string, wallMs: number): string {
    const text = `${kind} ${name} ${prefix}* ${Math.floor(wallMs) + limits.voucherMs}`;
    const parts = [sign(null, Buffer.from(text), this.#key)];
    const own = this.#member?.peerKey;
    if (own !== undefined)
      parts.push(
        createPublicKey(own).export({ type: 'spki', format: 'der' }),
        sign(null, Buffer.from(text), own),
      );
    return [text, ...parts.map((part) => part.toString('base64url'))].join(' ');
  }
}

/** Undefined: the text is malformed, or was signed with another key. The caller checks the expiry. */
export function readVoucher(text: string, publicKey: string): Voucher | undefined {
  const [, signed, kind, name, prefix = '', expiry, signature = '', ownKey, ownSignature = ''] =
    VOUCHER.exec(text) ?? [];
  if (signed === undefined) return undefined;
  const key = { key: { kty: 'OKP', crv: 'Ed25519', x: publicKey }, format: 'jwk' } as const;
  if (!verify(null, Buffer.from(signed), key, Buffer.from(signature, 'base64url'))) return undefined;
  const signer = ownKey === undefined ? undefined : signerOf(signed, ownKey, ownSignature);
  return {
    caller: `${kind === 'token' ? kind : 'function'}:${name}`,
    prefix,
    expiresMs: Number(expiry),
    signer,
  };
}

/** The hash of the key; undefined: it has not signed the text. */
function signerOf(text: string, publicKey: string, signature: string): string | undefined {
  const key = { key: Buffer.from(publicKey, 'base64url'), format: 'der', type: 'spki' } as const;
  try {
    if (!verify(null, Buffer.from(text), key, Buffer.from(signature, 'base64url'))) return undefined;
  } catch {
    return undefined;
  }
  return createHash('sha256').update(key.key).digest('hex');
}
