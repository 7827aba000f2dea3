/**
 * Copies the public files of the host's /etc for the jails that run its programs. A file's mode alone does
 * not make it public: passwords are common in world-readable files such as pip.conf, environment and fstab. A
 * public file is world-readable, and also
 *
 *   - of a kind that holds no secrets (KNOWN), or
 *   - exactly as a Debian package installed it.
 *
 * They are copies, because each mount would be cloned at every start.
 */
import { createHash } from 'node:crypto';
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { limits } from '../../lib/limits.ts';
import { textOf } from '../../os/kernel-files.ts';

/**
 * Directories that jails get as mounts if they exist when the worker starts, so that new certificates and
 * fonts appear at once.
 */
export const MOUNTED: RegExp =
  /^(?:alternatives|ca-certificates|crypto-policies|fonts|ld\.so\.conf\.d|pki|ssl|terminfo|(?:java|python).*)$/;

/** Names in /etc, as regular expressions. */
const KNOWN_NAMES = String.raw`
  ld\.so\..* ld-musl-.* localtime timezone locale\.(alias|conf) magic magic\.mime mime\.types mailcap nsswitch\.conf gai\.conf host\.conf
  protocols services networks rpc netconfig shells inputrc gnutls .*-release .*_version papersize paperspecs libpaper\.d
  chromium\.d firefox(-esr)? ImageMagick.* ghostscript libreoffice texmf texlive groff sgml xml matplotlibrc R perl mono dotnet
  odbcinst\.ini OpenCL vulkan glvnd gtk-.* php php\.d php\.ini
`;
const KNOWN = new RegExp(`^(?:${KNOWN_NAMES.trim().split(/\s+/).join('|')})$`);
/**
 * These often have passwords: PHP's settings for the host's web servers, R's variables, and CPAN's proxy and
 * mirrors.
 */
const PRIVATE = /^(?:php\/[^/]+\/(?!(?:cli|mods-available)(?:\/|$))|R\/Renviron\.site|perl\/CPAN)/;

const PACKAGES = 'var/lib/dpkg/status';
/** A line of the field Conffiles there: the file, and the checksum of the package's version. */
const CONFFILE = /^ \/etc\/(\S+) ([\da-f]{32})$/gm;
/** Bits of a file's mode. */
const OTHERS_READ = 0o004;
const OTHERS_EXECUTE = 0o001;
const NEW = '.baton-new';

type PublicFile = { readonly link: string } | { readonly content: Buffer; readonly isExecutable: boolean };

export class PublicEtc {
  readonly #target: string;
  readonly #host: string;
  /** Names that the target had before: the jails' own files, and mounts. */
  readonly #taken: ReadonlySet<string>;
  #copied: readonly string[] = [];
  #version = '';

  /** @param target the /etc of the jails @param host the root directory of the host */
  constructor(target: string, host = '/') {
    this.#target = target;
    this.#host = host;
    this.#taken = new Set(readdirSync(target));
  }

  /** Costs two calls of stat, unless the host's packages or the names in its /etc have changed. */
  update(): void {
    const version = ['etc', PACKAGES]
      .map((path) => statSync(join(this.#host, path), { throwIfNoEntry: false })?.mtimeMs)
      .join();
    if (version === this.#version) return;
    this.#version = version;
    const files = new Map([...this.#known(), ...this.#unchanged()]);
    // Stale copies go first: one may be a file where a directory is now.
    for (const path of this.#copied)
      if (!files.has(path) && this.#makeDirectory(dirname(path)))
        rmSync(join(this.#target, path), { recursive: true, force: true });
    this.#copied = [...files].filter(([path, file]) => this.#write(path, file)).map(([path]) => path);
  }

  #known(): readonly (readonly [string, PublicFile])[] {
    return namesIn(join(this.#host, 'etc'))
      .filter((name) => (KNOWN.test(name) || MOUNTED.test(name)) && !this.#taken.has(name))
      .flatMap((name) => this.#below(name));
  }

  #below(path: string): readonly (readonly [string, PublicFile])[] {
    if (PRIVATE.test(path)) return [];
    const file = this.#read(path);
    if (file !== undefined) return [[path, file]];
    if (!this.#isOpen(path)) return [];
    return namesIn(join(this.#host, 'etc', path)).flatMap((name) => this.#below(join(path, name)));
  }

  #unchanged(): readonly (readonly [string, PublicFile])[] {
    return [...textOf(join(this.#host, PACKAGES)).matchAll(CONFFILE)].flatMap(([, path = '', md5]) => {
      if (this.#taken.has(path.split('/')[0] ?? '') || !this.#isOpen(dirname(path))) return [];
      const file = this.#read(path);
      return file !== undefined && 'content' in file && md5Of(file.content) === md5 ? [[path, file]] : [];
    });
  }

  /** Whether all users can list this directory of /etc, and reach it without following a link. */
  #isOpen(path: string): boolean {
    if (path === '.') return true;
    if (!this.#isOpen(dirname(path))) return false;
    const stat = lstatSync(join(this.#host, 'etc', path), { throwIfNoEntry: false });
    const needed = OTHERS_READ | OTHERS_EXECUTE;
    return stat?.isDirectory() === true && (stat.mode & needed) === needed;
  }

  #read(path: string): PublicFile | undefined {
    const place = join(this.#host, 'etc', path);
    try {
      const stat = lstatSync(place);
      if (stat.isSymbolicLink()) return { link: readlinkSync(place) };
      if (!stat.isFile() || (stat.mode & OTHERS_READ) === 0 || stat.size > limits.jailEtcFileBytes)
        return undefined;
      return { content: readFileSync(place), isExecutable: (stat.mode & OTHERS_EXECUTE) !== 0 };
    } catch {
      // It was removed.
      return undefined;
    }
  }

  /** Running sandboxes see the old file or the new one. @returns false: the host changed during the update */
  #write(path: string, file: PublicFile): boolean {
    if (!this.#makeDirectory(dirname(path))) return false;
    const [fresh, place] = [join(this.#target, NEW), join(this.#target, path)];
    if ('link' in file) symlinkSync(file.link, fresh);
    else {
      writeFileSync(fresh, file.content, { flag: 'wx' });
      chmodSync(fresh, file.isExecutable ? 0o755 : 0o644);
    }
    if (lstatSync(place, { throwIfNoEntry: false })?.isDirectory()) rmSync(place, { recursive: true });
    renameSync(fresh, place);
    return true;
  }

  /** @returns false: a file is in the way, or a link, which could lead to the host's own files */
  #makeDirectory(path: string): boolean {
    if (path === '.') return true;
    if (!this.#makeDirectory(dirname(path))) return false;
    const place = join(this.#target, path);
    const stat = lstatSync(place, { throwIfNoEntry: false });
    if (stat !== undefined) return stat.isDirectory();
    mkdirSync(place);
    chmodSync(place, 0o755);
    return true;
  }
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

/** Undefined: OpenSSL is in FIPS mode, which lacks this hash. */
function md5Of(content: Buffer): string | undefined {
  try {
    return createHash('md5').update(content).digest('hex');
  } catch {
    return undefined;
  }
}
