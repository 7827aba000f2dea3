/** Archives with any entries, and replicas that serve them as parts. */
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { Header, Pax, type HeaderData } from 'tar';
import { BatonError } from '../../../src/lib/errors.ts';
import { digest, type Digest } from '../../../src/lib/ids.ts';
import type { ArtifactSource } from '../../../src/ports/artifact-peers.ts';

export type Entry = HeaderData & { readonly content?: Buffer | string };

export function tarOf(entries: readonly Entry[]): Buffer {
  const blocks = entries.flatMap(({ content = '', ...fields }) => {
    const [block, body] = [Buffer.alloc(512), Buffer.from(content)];
    const needsPax = new Header({ type: 'File', mode: 0o644, size: body.length, ...fields }).encode(block);
    return [...(needsPax ? [new Pax(fields).encode()] : []), block, body, Buffer.alloc(-body.length & 511)];
  });
  return Buffer.concat([...blocks, Buffer.alloc(1_024)]);
}

export const digestOf = (content: Buffer | string): Digest =>
  digest(createHash('sha256').update(content).digest('hex'));

/** Many tests add the same archives. */
const compressed: { readonly tar: Buffer; readonly content: Buffer; readonly part: Digest }[] = [];
const KEPT_BYTES = 2_000_000;

export class Replicas implements ArtifactSource {
  readonly fetched: Digest[] = [];
  /** By `REPLICA PART`: the content that it sends instead; undefined: it lacks the part. */
  readonly faults: Map<string, Buffer | undefined> = new Map();
  readonly parts: Map<Digest, Buffer> = new Map();

  add(...entries: readonly Entry[]): Digest {
    const tar = tarOf(entries);
    let known = compressed.find((one) => one.tar.equals(tar));
    if (known === undefined) {
      const content = gzipSync(tar, { level: 1 });
      known = { tar, content, part: digestOf(content) };
      if (tar.length <= KEPT_BYTES) compressed.push(known);
    }
    this.parts.set(known.part, Buffer.from(known.content));
    return known.part;
  }

  async *fetch(replica: string, part: Digest): AsyncGenerator<Uint8Array> {
    this.fetched.push(part);
    const key = `${replica} ${part}`;
    const content = this.faults.has(key) ? this.faults.get(key) : this.parts.get(part);
    if (content === undefined) throw new BatonError('not-found', 'no such artifact');
    yield await Promise.resolve(content);
  }
}
