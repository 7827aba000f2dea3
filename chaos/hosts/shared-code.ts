/**
 * Programs whose revisions share parts. Each part has one file, and a program responds with the SHA-256 of
 * all its files.
 */
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { artifactKeysOf } from '../../src/api/resources/documents/parts.ts';
import { SHORT_LIVED } from './functions.ts';
import type { HostStage } from './stage.ts';

const SERVER = `const hashOf = (name) => require('crypto').createHash('sha256').update(fs.readFileSync(name)).digest('hex');
const files = fs.readdirSync('.').filter((name) => name.endsWith('.bin'));
http.createServer((_, response) => response.end(files.map(hashOf).sort().join())).listen(process.env.PORT)`;

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

export interface Part {
  readonly digest: string;
  readonly bytes: number;
  readonly archive: Buffer;
  readonly fileHash: string;
}

export interface Deployed {
  readonly name: string;
  readonly tag: string;
  readonly parts: readonly Part[];
}

export class SharedCode {
  /** The revisions of functions that were not deleted. */
  acknowledged: readonly Deployed[] = [];
  readonly #stage: HostStage;
  #tags = 0;

  constructor(stage: HostStage) {
    this.#stage = stage;
  }

  newPart(fileBytes = 50_000): Part {
    const { directory } = this.#stage.testbed;
    const content = randomBytes(fileBytes);
    const fileHash = sha256(content);
    const name = `${fileHash}.bin`;
    writeFileSync(join(directory, name), content);
    const archive = execFileSync('tar', ['-czf', '-', '-C', directory, name], { maxBuffer: Infinity });
    rmSync(join(directory, name));
    return { digest: sha256(archive), bytes: archive.length, archive, fileHash };
  }

  async findMissing(parts: readonly Part[]): Promise<readonly Part[]> {
    const { missing } = await this.#stage.api.call('findMissingParts', {
      digests: parts.map(({ digest }) => digest),
    });
    return parts.filter(({ digest }) => missing.includes(digest));
  }

  /** @param missing the result of an earlier {@link findMissing} */
  async deploy(name: string, parts: readonly Part[], missing?: readonly Part[]): Promise<void> {
    const { api } = this.#stage;
    for (const { archive, digest } of missing ?? (await this.findMissing(parts)))
      await api.upload(archive, digest);
    const tag = `v-${++this.#tags}`;
    const program = { runtime: 'program', command: ['node', '-e', SERVER], ...SHORT_LIVED };
    await api.putFunction(
      { name, tag, ...program, ...artifactKeysOf(parts) },
      { ifGeneration: undefined, trial: false },
    );
    this.acknowledged = [...this.acknowledged, { name, tag, parts }];
  }

  async delete(name: string): Promise<void> {
    this.acknowledged = this.acknowledged.filter((revision) => revision.name !== name);
    await this.#stage.api.deleteFunction(name);
  }

  /** Calls each revision once. @returns the failures */
  async call(revisions: readonly Deployed[], via: HostMachine): Promise<string[]> {
    const failures: string[] = [];
    for (const { name, tag, parts } of revisions) {
      const { failure, body } = await this.#stage.request(via, `/function/${name}--${tag}`);
      const expected = parts.map(({ fileHash }) => fileHash).sort();
      if (body !== expected.join()) failures.push(`${name}--${tag}: ${failure || 'wrong files'}`);
    }
    return failures;
  }
}
