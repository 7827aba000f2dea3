/** One bash for a series of commands, so that its directory, variables and jobs last as in a terminal. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { until } from './harness.ts';

const END = /end-of-command (\d+) (\d+)\n$/;
const COMMAND_TIMEOUT_MS = 180_000;

export class Shell {
  readonly #bash: ChildProcessWithoutNullStreams;
  #output = '';

  constructor(cwd: string, env: NodeJS.ProcessEnv) {
    this.#bash = spawn('bash', ['-o', 'pipefail'], { cwd, env, detached: true });
    this.#bash.stdout.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
    this.#bash.stdin.write(`exec 2>&1; trap 'failed=1' ERR\n`);
  }

  /** @returns the standard output and error together; rejects if any line of the command fails */
  async run(command: string): Promise<string> {
    this.#output = '';
    this.#bash.stdin.write(`failed=0; {\n${command}\n} </dev/null; echo "end-of-command $? $failed"\n`);
    const [, status, failed] = await until(
      `the end of ${command}`,
      () => END.exec(this.#output) ?? false,
      COMMAND_TIMEOUT_MS,
    );
    const output = this.#output.replace(END, '');
    if (status !== '0' || failed !== '0') throw new Error(`$ ${command}\n${output}`);
    return output;
  }

  /** Also ends its jobs. */
  close(): void {
    if (this.#bash.pid !== undefined) process.kill(-this.#bash.pid, 'SIGTERM');
  }
}
