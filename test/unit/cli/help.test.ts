/** The layout of `--help`, and the commands that users know from other products. */
import type { Command } from 'commander';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import * as commandLine from '../../../src/bin/command-line.ts';
import { addProcessCommands } from '../../../src/bin/process-commands.ts';
import { makeProgram, run, type ProgramOptions } from '../../../src/cli/program.ts';
import type { Screen } from '../../../src/cli/terminal/terminal.ts';

const SERVER = ['--server', '127.0.0.1:1'];

function optionsFor(write: (text: unknown) => void, screen?: Screen): ProgramOptions {
  const terminal = { out: write, err: write, ask: undefined, screen };
  return {
    terminal,
    version: '0',
    self: [],
    addProcessCommands: (to) => addProcessCommands(to, terminal, commandLine),
  };
}

async function baton(argv: readonly string[], screen?: Screen): Promise<{ code: number; text: string }> {
  let text = '';
  const code = await run(
    optionsFor((more) => (text += String(more)), screen),
    argv,
  );
  return { code, text };
}

const helpOf = async (...path: string[]): Promise<string> => (await baton([...path, '--help'])).text;
const titlesIn = (help: string): string[] => help.match(/^[A-Z][a-z ]+(?=:$)/gm) ?? [];
const widthOf = (help: string): number => Math.max(...help.split('\n').map((line) => line.length));

const withDescendants = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap(withDescendants),
];

afterEach(() => void vi.restoreAllMocks());

describe('--help', () => {
  it('lists each command under a task, with deploy and dev first', async () => {
    const help = await helpOf();
    expect(help).toMatch(/\n\nDeploy:\n {2}deploy .*\n {2}dev /);
    expect(titlesIn(help)).toEqual([
      'Deploy',
      'Inspect',
      'Run',
      'Queued calls',
      'Configure',
      'Local cluster',
      'Log in',
      'Operate',
      'Processes',
      'Help',
      'Connection',
      'Output',
      'Examples',
    ]);
  });

  it('groups the flags of deploy, and names the kinds of projects', async () => {
    const help = await helpOf('deploy');
    expect(titlesIn(help)).toEqual([
      'Arguments',
      'Source',
      'Build',
      'Runtime',
      'Scaling',
      'Processes',
      'Release',
      'Preview',
      'Connection',
      'Output',
      'Examples',
    ]);
    expect(help).toMatch(/Next\.js.*static\ssite.*container\simage/s);
  });

  it('fits 100 columns for every command, also in a wider terminal', async () => {
    let text = '';
    const program = await makeProgram(
      optionsFor((more) => (text += String(more)), { columns: 200, hasColor: false }),
    );
    for (const command of withDescendants(program)) command.outputHelp();
    expect(text).toContain('Usage: baton secret set');
    expect(text.split('\n').filter((line) => line.length > 100)).toEqual([]);
  });

  it('fits a terminal of 80 columns, except for the examples', async () => {
    for (const path of [[], ['deploy']]) {
      const { text } = await baton([...path, '--help'], { columns: 80, hasColor: false });
      expect(widthOf(text.replaceAll(/^ {2}baton .*$/gm, ''))).toBeLessThanOrEqual(80);
    }
  });

  it.each([
    ['secret set', ['--dir', '--context', '--server', '--dev', '--token', '--certs']],
    ['host list', ['--dir', '--context', '--server', '--dev', '--token', '--certs']],
    ['host join', ['--dir', '--token']],
    ['up', ['--dir']],
    ['login', ['--token', '--certs']],
    ['dev', []],
    ['worker', []],
    ['completion', []],
  ])('of %s shows the connection flags %j', async (path, flags) => {
    const help = await helpOf(...path.split(' '));
    expect(help.match(/(?<=^ {2})--(dir|context|server|dev|token|certs)\b/gm) ?? []).toEqual(flags);
  });

  it.each([
    ['help', 'Usage: baton [options]'],
    ['help help', 'Usage: baton [options]'],
    ['help secret set', 'Usage: baton secret set'],
    ['secret help set', 'Usage: baton secret set'],
    ['help ls', 'Usage: baton get'],
    ['help run shop -- ls', 'Usage: baton run'],
    ['calls shop --help', 'Usage: baton calls'],
  ])('is printed by %s', async (words, usage) => {
    const { code, text } = await baton(words.split(' '));
    expect([code, text.slice(0, usage.length)]).toEqual([0, usage]);
  });

  it.each([
    ['deplyo --help', 'deploy'],
    ['help deplyo', 'deploy'],
    ['secret lsit -h', 'list'],
  ])('reports the unknown command in %s', async (words, meant) => {
    const { code, text } = await baton(words.split(' '));
    expect(code).toBe(2);
    expect(text).toMatch(new RegExp(`^error: unknown command .*\\n.*Did you mean ${meant}`));
  });

  it('omits flags that a command still accepts', async () => {
    expect(await baton(['completion', 'bash', '--token', 'unused'])).toMatchObject({ code: 0 });
  });
});

describe('a command from another product', () => {
  it.each([
    ['list', 'listFunctions'],
    ['ls', 'listFunctions'],
    ['list workers', 'listWorkers'],
    ['token ls', 'listTokens'],
  ])('works: %s', async (words, method) => {
    const call = vi.spyOn(ApiClient.prototype, 'call').mockResolvedValue({ rows: [] });
    expect(await baton([...words.split(' '), ...SERVER])).toMatchObject({ code: 0 });
    expect(call.mock.calls[0]?.[0]).toBe(method);
  });

  it.each([
    ['ps -a', 'baton get sandboxes'],
    ['env set A=1', 'baton deploy --env KEY=VALUE'],
    ['scale web --replicas=3', 'baton deploy --min N --max N'],
    ['exec -it web -- sh', 'baton run NAME'],
    ['rm web', 'baton delete NAME'],
    ['functions list', 'baton list'],
    ['whoami', 'baton context list'],
    ['docs', '/docs/README.md'],
    ['list secrets', 'baton secret list'],
  ])('names the right one: %s', async (words, hint) => {
    const { code, text } = await baton(words.split(' '));
    expect([code, text.trimEnd().split('\n')]).toEqual([2, [expect.stringContaining(hint)]]);
  });
});
