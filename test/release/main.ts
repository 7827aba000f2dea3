/** `npm run release:check`: the checks that a release needs besides the gate. catalogue.ts lists them. */
import { describeCommit, isCommit } from '../../cluster/commit.ts';
import { obstacleToHosts } from '../../cluster/testbed/hosts/host-testbed.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { assert } from '../../src/lib/assert.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { runCommand } from '../long/command.ts';
import { runNpm } from '../long/part-process.ts';
import { Flags } from '../setup/flags.ts';
import { PartResults, type Outcome } from '../setup/part-results.ts';
import { interruption, PART_FLAGS, Parts } from '../setup/parts.ts';
import { releaseParts } from './catalogue.ts';
import { checkRelease } from './check.ts';
import { cloneOf } from './clone.ts';

const HELP = `Usage: npm run release:check -- [FLAG…]

Runs the checks of a release in a fresh clone of the present commit, in about an hour on two cores. It continues
after a failed part. Repeat the command to resume: it runs the parts that have not passed on the same sources.
The exit code is 1 if a part has failed or skipped a test.

  --list            lists the parts, with their last results
  --only PART,…     checks only these parts or groups, such as chaos,e2e/upgrade

It needs root, jails, Go, Python, the git history and the package registries. .ci/run release installs the
programs first.`;

const interrupted = interruption();
const flags = new Flags('release:check', HELP);
const { list, only } = flags.parse({ list: PART_FLAGS.list, only: PART_FLAGS.only });
const print = (text: string): void => void process.stdout.write(text);
const commands = releaseParts();
const all = [...commands.keys()];
const parts = new Parts(all, new PartResults('release'), print);
const chosen = parts.choose({ only }, flags);

if (list === true) {
  parts.list(chosen);
} else {
  if (!isCommit(describeCommit()))
    flags.refuse('the sources differ from the last commit — commit them; git status lists the changes');
  // Some tests use plain processes where jails do not work, and would pass without a skip.
  const obstacle = obstacleToHosts() ?? (await examineHost({ runtime: 'crun' })).obstacle;
  if (obstacle !== undefined)
    flags.refuse(`${obstacle} — run .ci/run release as root, on a machine that can run jails`);
  if (!(await checkInClone())) process.exitCode = 1;
}

async function checkInClone(): Promise<boolean> {
  using clone = cloneOf(packageRoot());
  const results = new PartResults('release', clone.path, packageRoot());
  if (results.missing(chosen).length > 0) {
    print(`installing and building a clone of ${results.commit()} …\n`);
    const install = ['ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'];
    if (!(await runNpm(install, interrupted, clone.path))) return false;
  }
  const runPart = (part: string): Promise<Outcome> => {
    const command = commands.get(part);
    assert(command !== undefined, 'only known parts are chosen');
    return runCommand(command, interrupted, clone.path);
  };
  return await checkRelease({ all, chosen, results, runPart, print }, interrupted);
}
