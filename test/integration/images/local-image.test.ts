/** Images in directories and archives, as the command line packages them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepare } from '../../../src/cli/prepare.ts';
import { writeImage } from '../../fixtures/container-image.ts';
import { missingForImages } from './registry.ts';

const missing = missingForImages();

describe.skipIf(missing !== '')(`an image on the disk${missing && `: ${missing}`}`, () => {
  let directory: string;
  let layout: string;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'baton-local-'));
    layout = join(directory, 'layout');
    await writeImage(layout);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it('is found relative to the file that names it', async () => {
    const document = { name: 'app', image: 'oci:layout:latest' };
    const { packaged } = await prepare({ document, path: undefined, base: directory, where: '' });
    expect(packaged?.origin).toContain(`:oci:${layout}`);
  });
});
