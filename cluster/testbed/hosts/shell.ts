/** Commands and shell scripts in other namespaces. A prefix is the command that enters them. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { BatonError } from '../../../src/lib/errors.ts';

/** For a list of thousands of functions. */
const MAX_OUTPUT_BYTES = 2 ** 28;

/** @returns the standard output @throws BatonError `io` with the standard error */
export function execute(argv: readonly string[], what: string, signal?: AbortSignal): Promise<string> {
  const [file = '', ...args] = argv;
  return new Promise((resolve, reject) => {
    execFile(file, args, { signal, maxBuffer: MAX_OUTPUT_BYTES }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new BatonError('io', `${what} failed: ${stderr.trim() || error.message}`));
    });
  });
}

/** The script stops at its first error. */
export function shell(prefix: readonly string[], script: string): Promise<string> {
  return execute([...prefix, 'sh', '-ec', script], script.split('\n')[0] ?? '');
}

/**
 * Starts a shell that keeps namespaces alive. It runs `setUp`, and `tearDown` when its standard input closes.
 * That also happens when this process is killed. Ctrl-C does not reach it.
 */
export function hold(prefix: readonly string[], setUp: string, tearDown = ':'): Promise<ChildProcess> {
  const script = `end() {\nset +e\nexec >/dev/null 2>&1\n${tearDown}\n}
    trap end EXIT
    trap exit PIPE TERM
    ${setUp}
    echo ready
    # Unlike read, a wait for a child also reaps the orphans of a pid namespace.
    cat >/dev/null`;
  const [file, ...args] = [...prefix, 'sh', '-ec', script];
  const holder = spawn(file, args, { detached: true });
  let stderr = '';
  holder.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  return new Promise((resolve, reject) => {
    holder.stdout.once('data', () => resolve(holder));
    holder.once('error', reject);
    holder.once('close', () => reject(new BatonError('io', `cannot set up a namespace: ${stderr.trim()}`)));
  });
}
