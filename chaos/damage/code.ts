/**
 * One function for each way in which a worker stores code: a small archive, parts with a package, and an
 * image.
 */
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { artifactKeysOf } from '../../src/api/resources/documents/parts.ts';
import type { HostStage } from '../hosts/stage.ts';

export const FIRST: readonly string[] = ['small', 'program', 'image'];
/** Edits of the last two. A worker builds their trees from those of the first ones. */
export const EDITED: readonly string[] = ['program-edited', 'image-edited'];
export const WRONG_BODY = 'wrong body';
const BODY = 'intact';
const PERL = '/usr/bin/perl';

const sha256 = (content: string | Buffer): string => createHash('sha256').update(content).digest('hex');

const HANDLER = `export default (request) => (console.log(request.url), new Response('${BODY}'));`;
const PACKAGE = randomBytes(4_096).toString('hex');
/** Any damage to its package fails its start. It reads the page only for a request. */
const PROGRAM = `const fs = require('fs');
const hash = require('crypto').createHash('sha256').update(fs.readFileSync('node_modules/package/data'));
if (hash.digest('hex') !== '${sha256(PACKAGE)}') process.exit(1);
require('http').createServer((_, response) => fs.readFile('page', (_, page) => response.end(page))).listen(process.env.PORT);`;
/** Perl makes a far smaller image than Node. */
const SERVER = String.raw`$SIG{PIPE} = 'IGNORE';
socket(S, 2, 1, 0); bind(S, pack('S n x12', 2, $ENV{PORT})); listen(S, 16);
while (accept(C, S)) {
  sysread(C, $_, 65536);
  syswrite(C, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: ${BODY.length}\r\n\r\n${BODY}");
  close(C);
}`;

export class Code {
  readonly #stage: HostStage;
  readonly #directory: string;
  #handler: object = {};

  constructor(stage: HostStage) {
    this.#stage = stage;
    this.#directory = join(stage.testbed.directory, 'code');
  }

  /** Starts no sandbox. */
  async deploy(): Promise<void> {
    this.#handler = { entry: 'handler.mjs', ...artifactKeysOf([await this.#upload('handler.mjs', HANDLER)]) };
    await this.deployHandler('small', {});
    const parts = [
      await this.#upload('server.cjs', PROGRAM),
      await this.#upload('page', BODY),
      await this.#upload('node_modules/package/data', PACKAGE),
    ];
    const program = { runtime: 'program', command: ['node', 'server.cjs'] };
    await this.#put('program', { ...program, ...artifactKeysOf(parts) });
    await this.#put('program-edited', {
      ...program,
      ...artifactKeysOf([...parts, await this.#upload('edit', 'new')]),
    });
    await this.#deployImages();
  }

  deployHandler(name: string, keys: object): Promise<void> {
    return this.#put(name, { ...this.#handler, ...keys });
  }

  /** @returns the failures, or an empty text */
  async call(names: readonly string[], via: HostMachine): Promise<string> {
    const failures = names.map(async (name) => {
      const { failure, body } = await this.#stage.request(via, `/function/${name}`);
      return failure === '' && body === BODY ? [] : [`${name}: ${failure || WRONG_BODY}`];
    });
    return (await Promise.all(failures)).flat().join(', ');
  }

  async #put(name: string, keys: object): Promise<void> {
    await this.#stage.api.putFunction({ name, max: 1, ...keys }, { ifGeneration: undefined, trial: false });
  }

  /** A part with one file. */
  async #upload(name: string, content: string): Promise<{ digest: string; bytes: number }> {
    const path = join(this.#directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    const archive = execFileSync('tar', ['-czf', '-', '-C', this.#directory, name]);
    return this.#stage.api.upload(archive, sha256(archive));
  }

  async #deployImages(): Promise<void> {
    const { testbed } = this.#stage;
    const shell = (script: string): unknown =>
      execFileSync('sh', ['-ec', script], { cwd: this.#directory, stdio: 'pipe' });
    shell(`umoci init --layout image; umoci new --image image:latest
      tar -chf image.tar ${PERL} $(ldd ${PERL} | grep -o '/[^ ]*')
      tar -cf image-edited.tar edit`);
    for (const name of ['image', 'image-edited']) {
      shell(`umoci raw add-layer --image image:latest ${name}.tar`);
      const image = `oci:${join(this.#directory, 'image')}`;
      await testbed.baton([
        'deploy',
        '--image',
        image,
        '--name',
        name,
        '--no-trial',
        '--set',
        'max=1',
        '--',
        PERL,
        '-e',
        SERVER,
      ]);
    }
  }
}
