import { createCipheriv } from 'node:crypto';

/** Bytes that do not compress, and depend only on the seed. */
export function noise(bytes: number, seed = 0): Buffer {
  return createCipheriv('aes-128-ctr', Buffer.alloc(16, `${seed} `), Buffer.alloc(16)).update(
    Buffer.alloc(bytes),
  );
}
