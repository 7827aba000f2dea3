import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { programPlaces } from '../../../src/os/program-places.ts';
import { Folder } from '../cli/folder.ts';

let folder: Folder;

beforeEach(() => {
  folder = new Folder();
  folder.write({ 'python/bin/python3': '', 'python/lib/python3.15/os.py': '', 'python/share/notes': '' });
});
afterEach(() => folder.remove());

function link(path: string, target: string): void {
  mkdirSync(dirname(folder.at(path)), { recursive: true });
  symlinkSync(folder.at(target), folder.at(path));
}

function isShown(path: string, onPath: string): boolean {
  return programPlaces(folder.at(onPath)).some((place) => `${folder.at(path)}/`.startsWith(`${place}/`));
}

it('a jail has the programs and libraries of a Python that is linked from the PATH, and nothing else of it', () => {
  link('own/bin/python3.15', 'alternatives/python');
  link('alternatives/python', 'python/bin/python3');
  expect(isShown('python/bin/python3', 'own/bin')).toBe(true);
  expect(isShown('python/lib/python3.15/os.py', 'own/bin')).toBe(true);
  expect(isShown('python/share/notes', 'own/bin')).toBe(false);
  expect(isShown('alternatives/other', 'own/bin')).toBe(false);
});

it('a jail has the certificate authorities of a linked Python, but no keys beside them', () => {
  link('own/bin/python3', 'python/bin/python3');
  expect(isShown('python/ssl/cert.pem', 'own/bin')).toBe(true);
  expect(isShown('python/ssl/certs/1a2b3c4d.0', 'own/bin')).toBe(true);
  expect(isShown('python/ssl/private/server.key', 'own/bin')).toBe(false);
});

it('a jail has a version of pyenv that is a link', () => {
  link('pyenv/versions/3.15', 'python');
  expect(isShown('python/lib/python3.15/os.py', 'pyenv/shims')).toBe(true);
});

it('other links show nothing: of another program, to a file outside an installation, or in a circle', () => {
  folder.write({ 'home/python3': '' });
  link('own/bin/tool', 'python/bin/python3');
  link('own/bin/python3', 'home/python3');
  link('own/bin/python3.9', 'own/bin/python3.9');
  expect(isShown('python/lib/python3.15/os.py', 'own/bin')).toBe(false);
  expect(isShown('home/secret', 'own/bin')).toBe(false);
});

it('a link to a virtual environment does not show its packages', () => {
  folder.write({ 'venv/lib/python3.15/site-packages/private.py': '' });
  link('venv/bin/python3', 'python/bin/python3');
  link('own/bin/python3', 'venv/bin/python3');
  expect(isShown('venv/lib/python3.15/site-packages/private.py', 'own/bin')).toBe(false);
});
