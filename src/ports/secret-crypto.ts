/**
 * The cryptography of secrets. A `context` is authenticated: bytes that were encrypted in one context do not
 * open in another.
 */
import type { DataKey } from '../core/model/functions/secret.ts';

/**
 * A replica's side. A method that takes a data key throws BatonError `not-found` if the key file lacks the
 * key that wraps it.
 */
export interface SecretCipher {
  /** The path of the key file, for messages. */
  readonly keyFile: string;
  /**
   * The ids of the keys in the key file as it is now, newest first.
   * @throws BatonError if the file is unreadable or malformed
   */
  keyIds(): readonly string[];
  /** @param by the id of a key in the key file */
  newDataKey(by: string): DataKey;
  rewrap(key: DataKey, by: string): DataKey;
  /** @returns base64 */
  encrypt(key: DataKey, context: string, value: Uint8Array): string;
  /** @throws BatonError `damaged` */
  decrypt(key: DataKey, context: string, ciphertext: string): Uint8Array;
  /** 32 bits of a keyed hash. A plain hash would allow guessing the value. */
  digest(key: DataKey, bytes: Uint8Array): number;
  /** Encrypts for the one worker process that announced this public key. */
  seal(sealingKey: string, context: string, bytes: Uint8Array): Uint8Array;
  /** Decrypts that worker's reply. @throws BatonError `damaged` */
  openReply(sealingKey: string, context: string, reply: Uint8Array): Uint8Array;
}

/** A worker's side. Its private key exists only in the memory of its process. */
export interface SecretOpener {
  readonly sealingKey: string;
  /** @throws BatonError `damaged` */
  open(context: string, sealed: Uint8Array): Uint8Array;
  /** Encrypts for the replica that has sealed `request`. */
  sealReply(request: Uint8Array, context: string, bytes: Uint8Array): Uint8Array;
}
