/** `baton dashboard` serves the dashboard on loopback, with the command line's credentials. */
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isOlderRelease, olderReleaseError } from '../../../api/client/client.ts';
import type { Context } from '../../context.ts';
import { usage, wholeNumber } from '../../arguments/flags.ts';
import type { UserCommand } from '../../user-command.ts';

interface DashboardFlags {
  readonly port?: number;
  readonly open: boolean;
}

const HELP = `
The cluster's token stays out of the browser. The printed address contains a secret, with which one can read, roll back, retry and make test \
calls until this command ends. The browser remembers it for reloads and new tabs.

A test call also reaches internal functions. For a function that needs a key or a JWT, enter the header.

In the charts, vertical lines mark deployments, changes of traffic and elections. The dashed line "At least" marks a period that lacks the \
counts of a data plane. Every view has a URL without the secret, and / moves to the search field.
`;

export function addDashboardCommand(program: UserCommand): void {
  program
    .command('dashboard')
    .description('open the dashboard of a cluster in a browser')
    .option('--port <n>', 'port on 127.0.0.1 (default: any free port)', wholeNumber('--port'))
    .option('--no-open', 'print the address without opening a browser')
    .addHelpText('after', HELP)
    .runs(serve);
}

async function serve(context: Context, { port = 0, open }: DashboardFlags): Promise<void> {
  if (port > 65_535) throw usage('--port', `${port} is not a port`, 'use a number up to 65535');
  const { startDashboardProxy } = await import('../../../api/dashboard/proxy.ts');
  await context.withClient(async (client) => {
    // Reports a wrong address, token or certificate in the terminal. It needs no leader.
    const { version } = await client.call('getReplica', {});
    if (isOlderRelease(version)) throw olderReleaseError('the cluster');
    const { url, close } = await startDashboardProxy(client, port);
    const stopped = new Promise((resolve) => {
      for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, resolve);
    });
    context.value({ url }, () => `${url}\n`);
    context.progress('press Ctrl-C to stop');
    const removeFile = open && context.terminal.screen !== undefined ? openBrowser(url, context) : undefined;
    await stopped;
    removeFile?.();
    close();
  });
}

/**
 * Every user can read a process's arguments, so the browser gets a private file that redirects to the URL.
 * @returns a function that removes the file
 */
function openBrowser(url: string, context: Context): () => void {
  const openers: Partial<Record<NodeJS.Platform, string>> = { darwin: 'open', win32: 'explorer' };
  const opener = process.env['BROWSER'] || (openers[process.platform] ?? 'xdg-open');
  const report = (): void => context.progress(`cannot run ${opener}; open the address in a browser`);
  try {
    // A browser that is a snap has its own /tmp, and reads only the visible folders of the home directory.
    const folder = mkdtempSync(join(existsSync('/snap/bin') ? homedir() : tmpdir(), 'baton-dashboard-'));
    const file = join(folder, 'open.html');
    writeFileSync(file, `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">\n`, {
      mode: 0o600,
    });
    spawn(opener, [pathToFileURL(file).href], { stdio: 'ignore', detached: true })
      .once('error', report)
      .unref();
    return () => rmSync(folder, { recursive: true, force: true });
  } catch {
    report();
    return () => undefined;
  }
}
