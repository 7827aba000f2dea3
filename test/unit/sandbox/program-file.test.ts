/** Why a program's file cannot be run, in words that name the cause. */
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { foreignBuild, obstacleTo } from '../../../src/sandbox/process/commands/program-file.ts';
import { temporaryDirectory } from './fixtures.ts';

function file(name: string, content: string | Buffer, mode = 0o755): string {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, name), content);
  chmodSync(join(directory, name), mode);
  return directory;
}

const obstacle = (content: string, mode?: number): string | undefined =>
  obstacleTo({ command: ['./run'], directory: file('run', content, mode), path: '/usr/bin:/bin' });

describe('a program’s file', () => {
  test.each([
    ['a script', '#!/bin/sh\nexit'],
    ['a script with a carriage return further down', '#!/bin/sh\n\r\n'],
    ['a script whose interpreter is on the PATH', '#!/usr/bin/env sh\n'],
    ['a script with options of env', '#!/usr/bin/env -S FOO=1 sh -e\n'],
    ['a script without a first line', 'exit'],
  ])('%s has no obstacle', (_name, content) => {
    expect(obstacle(content)).toBeUndefined();
  });

  test.each([
    ['#!/bin/sh\r\nexit\r\n', '"#!/bin/sh", ends in a carriage return'],
    ['#!/usr/bin/env python3\r\n', '"#!/usr/bin/env python3", ends in a carriage return'],
    ['#! /opt/none/ruby -w\n', 'names /opt/none/ruby, which is not on the worker'],
    ['#!/usr/bin/env no-such-ruby\n', "names no-such-ruby, which is not on the worker's PATH"],
    ['\x7fELF\x02…/lib/ld-none-x86.so.1\0', 'was built for another system: it needs /lib/ld-none-x86.so.1'],
  ])('%j: %s', (content, said) => {
    expect(obstacle(content)).toContain(said);
  });

  test('that may not be executed, is a directory or is not there, says so', () => {
    expect(obstacle('#!/bin/sh\n', 0o644)).toBe('./run is not executable: chmod +x ./run');
    const directory = temporaryDirectory();
    mkdirSync(join(directory, 'run'));
    const path = '/usr/bin:/bin';
    expect(obstacleTo({ command: ['./run'], directory, path })).toBe('./run is a directory');
    expect(obstacleTo({ command: ['./walk'], directory, path })).toBe('./walk does not exist');
    expect(obstacleTo({ command: ['no-such-program'], directory, path })).toBe(
      "there is no program no-such-program on the worker's PATH",
    );
  });

  test('that was built for another system is known by its first bytes', () => {
    const of = (content: Buffer | string): string =>
      foreignBuild({ command: ['./run'], directory: file('run', content), path: '' });
    expect(of('MZ')).toMatch(/^: \.\/run was built for win32, and the worker is /);
    expect(of('#!/bin/sh')).toBe('');
    expect(of(readFileSync(process.execPath).subarray(0, 64))).toBe('');
  });
});
