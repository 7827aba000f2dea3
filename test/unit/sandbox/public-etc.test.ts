import { createHash } from 'node:crypto';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { PublicEtc } from '../../../src/sandbox/jail/public-etc.ts';
import { temporaryDirectory } from './fixtures.ts';

type Files = Readonly<Record<string, string>>;

class Host {
  readonly #root = temporaryDirectory();
  readonly jail = temporaryDirectory();
  readonly #etc: PublicEtc;
  #seconds = 0;

  constructor() {
    writeFileSync(join(this.jail, 'passwd'), 'of the jail');
    this.#etc = new PublicEtc(this.jail, this.#root);
  }

  at(path: string): string {
    return join(this.#root, 'etc', path);
  }

  write(files: Files): void {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(this.at(path)), { recursive: true });
      writeFileSync(this.at(path), text);
    }
  }

  install(files: Files): void {
    const md5 = (text: string): string => createHash('md5').update(text).digest('hex');
    const lines = Object.entries(files).map(([path, text]) => ` /etc/${path} ${md5(text)}\n`);
    this.write({ ...files, '../var/lib/dpkg/status': `Package: some\nConffiles:\n${lines.join('')}` });
  }

  /** The files that a jail has after the next update. */
  shared(): Files {
    utimesSync(this.at('.'), 0, ++this.#seconds);
    this.#etc.update();
    const paths = readdirSync(this.jail, { recursive: true, encoding: 'utf8' });
    const files = paths.filter((path) => statSync(join(this.jail, path)).isFile() && path !== 'passwd');
    return Object.fromEntries(files.map((path) => [path, readFileSync(join(this.jail, path), 'utf8')]));
  }
}

describe('the /etc of jails', () => {
  it('has the kinds of files that hold no secrets, and no other world-readable file', () => {
    const host = new Host();
    const known = { 'os-release': 'ID=some', 'chromium.d/flags': 'changed', 'php/8.2/cli/php.ini': '' };
    host.write({
      ...known,
      environment: 'secret',
      'baton/worker.json': 'secret',
      'php/8.2/fpm/www.conf': 'secret',
      'R/Renviron.site': 'secret',
      'perl/CPAN/Config.pm': 'secret',
    });
    expect(host.shared()).toEqual(known);
  });

  it('has the files of any package, unless they were changed', () => {
    const host = new Host();
    host.install({ 'tool/defaults': 'as shipped', 'tool/login': 'password=', passwd: 'of the host' });
    host.write({ 'tool/login': 'password=secret', 'tool/added': 'secret' });
    expect(host.shared()).toEqual({ 'tool/defaults': 'as shipped' });
    expect(readFileSync(join(host.jail, 'passwd'), 'utf8')).toBe('of the jail');
  });

  it('has nothing that other users of the host cannot read', () => {
    const host = new Host();
    host.install({ 'tool/key': 'secret', 'closed/file': 'secret' });
    host.write({ 'R/key': 'secret', 'R/closed/file': 'secret' });
    for (const path of ['tool/key', 'closed', 'R/key', 'R/closed']) chmodSync(host.at(path), 0o750);
    expect(host.shared()).toEqual({});
  });

  it('follows the installation and removal of packages', () => {
    const host = new Host();
    host.install({ 'one/file': '1' });
    expect(host.shared()).toEqual({ 'one/file': '1' });
    host.install({ 'two/file': '2' });
    expect(host.shared()).toEqual({ 'two/file': '2' });
  });

  it('keeps links as links, and never writes through one', () => {
    const host = new Host();
    const elsewhere = temporaryDirectory();
    host.write({ shells: '' });
    symlinkSync(elsewhere, host.at('R'));
    expect(host.shared()).toEqual({ shells: '' });
    rmSync(host.at('R'));
    host.write({ 'R/Renviron': 'new' });
    expect(host.shared()).toEqual({ shells: '', 'R/Renviron': 'new' });
    expect(readdirSync(elsewhere)).toEqual([]);
  });
});
