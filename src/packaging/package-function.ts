/** Packages a module, a script or a directory as an artifact, and determines how to run it. */
import { cpSync, mkdtempSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, extname, join } from 'node:path';
import { archive, type Archive } from './archive.ts';
import { bundle } from './bundle.ts';
import { directoryStart, fileCommand, isModuleFile } from './directory-start.ts';
import { decoratorNotices } from './decorators.ts';
import { holdsCluster } from './left-out.ts';
import { LISTEN_ON_PORT, listeningModule } from './listening-module.ts';
import { MODULE_EXTENSIONS } from './manifest.ts';
import { pythonStart } from './python.ts';
import { demandInterpreter, inEnvironment } from './start-command.ts';
import { invalidPath, locate, type Source } from './source.ts';
import { listTree } from './tree.ts';
import { findFiles, type FoundFiles, type VariableFile } from './variable-files.ts';

export interface PackagedFunction extends Archive {
  readonly runtime: 'javascript' | 'program';
  /** `javascript`: the module inside the artifact. */
  readonly entry: string;
  /** `program`: argv. */
  readonly command: readonly string[];
  /** The files that the artifact is made from. `baton dev` watches them. */
  readonly sources: Sources;
  /** What the user should know about the artifact, one line each. */
  readonly notices: readonly string[];
}

export interface Sources {
  /** Absolute paths, without installed packages. */
  readonly files: readonly string[];
  /** Directories whose whole content belongs to the function. */
  readonly trees: readonly string[];
}

interface Code extends Source {
  /** What comes along though the code does not name it. */
  readonly beside: FoundFiles;
}

const BUNDLE = 'index.mjs';

/**
 * @param path a module, a Python script, an executable or a directory of one of these
 * @param command argv; if it is not empty, the function is a program that is run with it
 * @param named files that the function's variables name
 * @throws BatonError `invalid-argument` (no such file, nothing to run, or it does not compile) or `too-large`
 */
export async function packageFunction(
  path: string,
  command: readonly string[] = [],
  named: readonly VariableFile[] = [],
): Promise<PackagedFunction> {
  const source = locate(path);
  const beside = findFiles(named, source.stat.isDirectory() ? source.path : dirname(source.path));
  const { sources, notices, ...packaged } = await packageSource(path, { ...source, beside }, command);
  const files = [...sources.files, ...beside.paths.map((file) => join(beside.directory, file))];
  return { ...packaged, sources: { ...sources, files }, notices: [...notices, ...beside.notices] };
}

async function packageSource(
  path: string,
  source: Code,
  command: readonly string[],
): Promise<PackagedFunction> {
  if (command.length > 0) return packageProgram(path, source, inEnvironment(source.path, command));

  if (source.stat.isDirectory()) {
    const start = directoryStart(path, source.path);
    return start.kind === 'module'
      ? packageModule(path, start.entry, source)
      : packageProgram(path, source, start.command, start.notices);
  }
  if (isModuleFile(source.path)) return packageModule(path, source.path, source);
  if (extname(source.path) === '.py') {
    const start = pythonStart(dirname(source.path), basename(source.path));
    return packageProgram(path, source, start?.command ?? fileCommand(basename(source.path)));
  }
  if ((source.stat.mode & 0o111) === 0)
    throw invalidPath(
      `${path}: neither a module (${MODULE_EXTENSIONS.join(' ')}), a Python script nor an executable`,
      'make it executable, or give the start command after "--": baton deploy DIR -- ./serve --fast',
    );
  return packageProgram(path, source, fileCommand(basename(source.path)));
}

async function packageModule(shown: string, entry: string, { beside }: Code): Promise<PackagedFunction> {
  const { code, files, filesBeside, notices, writeFilesTo } = await bundle(shown, entry);
  const stage = realpathSync(mkdtempSync(join(tmpdir(), 'baton-package-')));
  try {
    writeFilesTo(stage);
    for (const file of beside.paths)
      cpSync(join(beside.directory, file), join(stage, file), { dereference: true });
    writeFileSync(join(stage, BUNDLE), code);
    const listening = listeningModule(entry);
    const portArguments = listening?.readsPort === false ? LISTEN_ON_PORT : [];
    return {
      ...(listening === undefined || listening.isGuarded
        ? { runtime: 'javascript', entry: BUNDLE, command: [] }
        : { runtime: 'program', entry: '', command: ['node', ...portArguments, BUNDLE] }),
      sources: {
        files: [...new Set([entry, ...files, ...filesBeside.filter((path) => !isDirectory(path))])],
        trees: filesBeside.filter(isDirectory),
      },
      notices: [...decoratorNotices(code, files), ...notices],
      ...(await archive(stage, listTree(shown, stage).entries)),
    };
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

function isDirectory(path: string): boolean {
  return statSync(path).isDirectory();
}

async function packageProgram(
  shown: string,
  { path, stat, beside }: Code,
  command: readonly string[],
  notices: readonly string[] = [],
): Promise<PackagedFunction> {
  const actual = realpathSync(path);
  if (stat.isFile()) {
    demandInterpreter(shown, path);
    const others = beside.paths.map((file) => ({ path: file, stat: statSync(join(beside.directory, file)) }));
    const packed = await archive(dirname(path), [{ path: basename(path), stat }, ...others]);
    const sources: Sources = { files: [...new Set([path, actual])], trees: [] };
    return { runtime: 'program', entry: '', command, sources, notices, ...packed };
  }
  if (holdsCluster(actual))
    throw invalidPath(
      `${shown}: this is a local cluster's directory and contains its secrets`,
      'move the function to a directory of its own',
    );
  const [program = ''] = command;
  const script = join(actual, program);
  if (program.includes('/') && statSync(script, { throwIfNoEntry: false })?.isFile() === true)
    demandInterpreter(join(shown, program), script);
  const tree = listTree(shown, actual);
  const sources: Sources = { files: tree.followedFiles, trees: [actual, ...tree.followedDirectories] };
  const packed = await archive(actual, tree.entries);
  const all = [...notices, ...tree.notices];
  return { runtime: 'program', entry: '', command, sources, notices: all, ...packed };
}
