/** Runs the command line in this process, against a replica that has the real state machine. */
import { afterEach, beforeEach, expect } from 'vitest';
import { run } from '../../../src/cli/program.ts';
import { startCompletingReplica, type TestReplica } from '../api/replica.ts';
import { Folder } from './folder.ts';

interface Outcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export async function runLine(replica: TestReplica, line: string): Promise<Outcome> {
  const printed = { out: '', err: '' };
  const terminal = {
    out: (text: string | Uint8Array) => void (printed.out += String(text)),
    err: (text: string) => void (printed.err += text),
    ask: undefined,
  };
  const options = { terminal, version: '0', self: [], addProcessCommands: () => undefined };
  const code = await run(options, ['--server', replica.grpc, ...line.split(' ')]);
  return { code, ...printed };
}

/** Gives each test of a file a new replica, and a working directory with some files. */
export class CommandLine {
  replica!: TestReplica;
  folder!: Folder;

  constructor(files: Readonly<Record<string, string>>) {
    const before = process.cwd();
    beforeEach(async () => {
      this.replica = await startCompletingReplica();
      this.folder = new Folder();
      this.folder.write(files);
      process.chdir(this.folder.path);
    });
    afterEach(() => {
      process.chdir(before);
      this.folder.remove();
      return this.replica.close();
    });
  }

  readonly baton = async (line: string): Promise<Outcome> => {
    const outcome = await runLine(this.replica, line);
    expect(outcome.code, outcome.err).toBe(0);
    return outcome;
  };

  /** Returns the error of a command that fails, and checks that the cluster is unchanged. */
  readonly refused = async (line: string): Promise<string> => {
    const before = this.replica.state.appliedIndex;
    const { code, err } = await runLine(this.replica, line);
    expect([code, this.replica.state.appliedIndex], err).toEqual([1, before]);
    return err;
  };
}
