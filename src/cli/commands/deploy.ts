/** `baton deploy` packages code as the next revision of a function, or the functions of a project file. */
import { basename, dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import type { PutFunctionReply } from '../../api/client/client.ts';
import { functionName } from '../../lib/ids.ts';
import { messageOption } from '../authorship.ts';
import { addBuildOptions, buildKeysOf, type BuildFlags } from '../build-keys.ts';
import type { Context } from '../context.ts';
import { defaultName, imageFunctionName } from '../default-name.ts';
import { untakenVariables } from '../dotenv.ts';
import { percentage, usage, wholeNumber } from '../flags.ts';
import { canaryText } from '../figures.ts';
import { formatKeysOf, isFormatChange } from '../format-keys.ts';
import type { Described } from '../functions-file.ts';
import { hostUrl, inPrintedOrder } from '../host-url.ts';
import { redeploy, djangoWarnings, missingHostWarnings } from '../host-warnings.ts';
import { deployedNames, lookUpIn } from '../lambda-project/existing.ts';
import { importProject, type Imported } from '../lambda-project/import.ts';
import { withCacheUse, type CacheUse } from '../../packaging/builds/cache-use.ts';
import { demandNoFormatKeys } from '../../packaging/formats/keys.ts';
import { PLATFORM_HELP, platformOf } from '../../packaging/images/platform.ts';
import type { Packaged } from '../../packaging/packaged.ts';
import { defaultsOf, deployOptions, imagePlatform, pathRequest } from '../prepare.ts';
import { summaryLine, working } from '../progress.ts';
import { pathAndCommand, projectFunctions, targetOf, undescribed, type Overrides } from '../project.ts';
import { packagingOf, recall } from '../remembered.ts';
import { addSettingOptions, type SettingFlags } from '../setting-flags.ts';
import { changedSettings, changesOf } from '../settings.ts';
import { destinationOf } from '../upload.ts';
import type { UserCommand } from '../user-command.ts';
import {
  keysText,
  noteKeptSettings,
  outcomeOf,
  tellNotices,
  tellTrial,
  versionText,
  warnLaggards,
  tellWarnings,
} from './answers.ts';
import { addCanaryOptions, demandCanaryFlags, demandCompleted, followCanaries } from './canary.ts';
import { printPlans } from './deploy-plan.ts';
import { addPreviewOptions, demandPreviewFlags, deployPreview, type PreviewFlags } from './deploy-preview.ts';
import { putCode, type Wanted } from './put-code.ts';
import { prepareAll, putFunctions, type Deployed, type PutFlags } from './put-functions.ts';
import { certificateLines } from './https.ts';
import { triggerLines } from './trigger.ts';
import { tellHints } from '../hints.ts';
import type { Hints } from '../../packaging/kinds/hints.ts';

interface DeployFlags extends SettingFlags, PutFlags, PreviewFlags, BuildFlags {
  readonly cache?: boolean;
  readonly plan?: boolean;
  readonly name?: string;
  readonly replica?: string;
  readonly image?: string;
  readonly platform?: string;
  /** Not among the shared flags: for `dev`, --port is its own listener. */
  readonly port?: number;
}

const DESCRIPTION =
  'deploy a function: a JavaScript or TypeScript handler, a Node or Python server (Express, Flask, Django), a framework project (Next.js, Nuxt, SvelteKit, Astro), a static site, a Go module, a Lambda handler or project, a Cloudflare Worker, an executable, a Dockerfile or a container image';

export function addDeployCommand(program: UserCommand): void {
  const command = program
    .command('deploy')
    .summary('deploy a handler, a web application, a static site or a container image')
    .description(DESCRIPTION)
    .argument(
      '[path]',
      'a project directory, a .ts or .js module, a Python script or an executable (default: the nearest baton.yaml in this or a parent directory)',
    )
    .argument('[command...]', 'after --: the command that starts a program')
    .optionsGroup('Source:')
    .option(
      '--name <name>',
      'function name, or the function to select from baton.yaml (default: the base name of the path)',
    )
    .option(
      '--image <image>',
      'deploy a container image instead of a path: nginx:1.27, oci:DIRECTORY, docker-archive:FILE',
    );
  addBuildOptions(command)
    .option('--dockerfile', 'build the directory’s Dockerfile, whatever else it holds')
    .option('--no-cache', 'ignore this machine’s caches of builds, packages and downloads')
    .option('--platform <platform>', PLATFORM_HELP)
    .option('--plan', 'print how the directory would be built and started, and change nothing');
  addSettingOptions(command)
    .optionsGroup('Runtime:')
    .option(
      '--port <port>',
      'fixed port on which a program or image serves requests (default: $PORT, or an exposed port)',
      wholeNumber('--port'),
    )
    .option(
      '--user <user[:group]>',
      'user that runs an image’s program, by name or number (default: the image’s)',
    )
    .optionsGroup('Release:')
    .addOption(messageOption())
    .option(
      '--traffic <percent>',
      'percentage of requests for this revision (default: 100)',
      percentage('--traffic'),
    )
    .option('--tag <tag>', 'make this revision callable as NAME--TAG');
  addCanaryOptions(command)
    .option(
      '--if-generation <n>',
      'fail unless the function is at this generation; 0: unless it is new',
      wholeNumber('--if-generation'),
    )
    .option('--no-trial', 'skip the trial start, which checks that the function starts')
    .option(
      '-y, --yes',
      'do not ask before removing variables, giving staged secrets to unchanged code, or replacing your build or a function that was deployed from elsewhere',
    );
  addPreviewOptions(command);
  command
    .optionsGroup('Connection:')
    .option('--replica <id>', 'send the request to this replica of a local cluster')
    .addHelpText(
      'after',
      `
An existing function keeps its settings until you change or unset them. With a baton.yaml, the file defines all settings.

Examples:
  baton deploy examples/hello.ts
  baton deploy . --plan
  baton deploy examples/python --name py --max 4
  baton deploy examples/hello.ts --env GREETING=hi --set timeoutMs-
  baton deploy examples/hello.ts --set routes=hello.example.com,example.com/hello
  baton deploy examples/hello.ts --traffic 0 --tag next
  baton deploy examples/hello.ts --canary 10,50 --step 1m
  baton deploy . --release 'npm run migrate' --process 'jobs=node jobs.js' --scale jobs=2
  baton deploy examples/shop --preview pr-12 --expires 7d --env DB_PASSWORD=test
  baton deploy ./server --name api --env MODE=fast -- ./serve --quiet
  baton deploy --image registry.example/shop:2.1
`,
    )
    .runs((context, _path: string, _argv: string[], flags: DeployFlags, of: Command) =>
      context.warnings.after(() =>
        withCacheUse(cacheUseOf(flags), () => deploy(context, flags, pathAndCommand(of))),
      ),
    );
}

function cacheUseOf({ cache, build }: DeployFlags): CacheUse {
  if (cache === false) return 'none';
  return build === true ? 'downloads' : 'all';
}

async function deploy(
  context: Context,
  flags: DeployFlags,
  { path, command }: ReturnType<typeof pathAndCommand>,
): Promise<void> {
  demandCanaryFlags(flags);
  demandPreviewFlags(flags);
  const port = flags.port === undefined ? [] : [{ key: 'port', inner: undefined, value: flags.port }];
  const overrides = {
    name: flags.name,
    command,
    changes: [...changesOf(flags), ...port],
    buildKeys: buildKeysOf(flags),
  };
  if (flags.plan === true) return planTarget(context, path, overrides, flags);
  const deployed = await working(context.terminal, () => deployTarget(context, path, overrides, flags));
  const source = flags.image === undefined ? [path ?? []].flat() : ['--image', flags.image];
  for (const { reply, described } of deployed) {
    tell(context, reply, described, flags);
    tellNotices(context, reply.name, djangoWarnings(described.packaged?.hostSettings, reply));
  }
  const untaken = untakenVariables(deployed.map(({ described }) => described));
  tellHints(
    context,
    deployed.map(({ reply, described }, i) => {
      const again = redeploy(source, reply.name, command);
      const [host] = flags.preview === undefined ? missingHostWarnings(reply, again) : [];
      return {
        ...described,
        reply,
        ...(described.base === undefined && { again }),
        hints: { host, ...(i === 0 && variableHints(untaken)) },
      };
    }),
  );
  await printOutcome(context, deployed, flags);
  context.progress(summaryLine(context, performance.now()));
}

/** Waits for the end of canaries. */
async function printOutcome(
  context: Context,
  deployed: readonly Deployed[],
  flags: DeployFlags,
): Promise<void> {
  const answers = deployed.map(answerOf);
  const text = deployed
    .map((one) => textOf(one.reply, answerOf(one), one.described.document['web'] !== false))
    .join('');
  if (flags.wait === false || answers.every(({ canary }) => canary === undefined))
    return context.value(answers.length === 1 ? answers[0] : answers, () => text);
  if (!context.isStructured) context.terminal.out(text);
  // A canary takes minutes, and a warning may be a reason to cancel it.
  context.warnings.print();
  const canaries = await followCanaries(
    context,
    deployed.map(({ reply }) => reply),
  );
  const ended = answers.map((answer, i) => withEnded(answer, canaries[i]));
  context.value(ended.length === 1 ? ended[0] : ended, () =>
    ended
      .map(({ name, canary }) => (canary?.state === 'completed' ? `${name}: ${canaryText(canary)}\n` : ''))
      .join(''),
  );
  demandCompleted(ended);
}

/** A new variable makes it a new hint. */
function variableHints(untaken: ReturnType<typeof untakenVariables>): Hints {
  return Object.fromEntries(
    [...untaken].map(([file, names]) => [
      `variables ${names.join(' ')}`,
      `variables in ${file} are not set: ${keysText(names)}; --env-file ${file} sets them`,
    ]),
  );
}

/** After a cancellation, `traffic` stays that of the deployment. */
function withEnded(answer: Answer, canary: Answer['canary']): Answer {
  if (canary === undefined || canary.state === 'canceled') return { ...answer, canary };
  return {
    ...answer,
    canary,
    traffic: { [canary.state === 'completed' ? canary.revision : canary.baseline]: 100 },
  };
}

async function deployTarget(
  context: Context,
  path: string | undefined,
  overrides: Overrides,
  flags: DeployFlags,
): Promise<readonly Deployed[]> {
  const { image, preview } = flags;
  if (preview !== undefined) return deployPreview(context, preview, path, overrides, flags);
  const recalling = { changes: overrides.changes, replica: flags.replica };
  if (image !== undefined) {
    if (flags.dockerfile === true || overrides.buildKeys?.build || flags.buildSecret)
      throw usage(
        '--image',
        'an image is not built',
        'remove --build, --build-command, --build-secret and --dockerfile',
      );
    if (flags.procfile === true)
      throw usage('--procfile', 'an image has no Procfile', 'give its commands with --release and --process');
    if (path !== undefined)
      throw usage(
        '--image',
        `cannot be combined with the path ${path}`,
        'remove the path; put a command after --',
      );
    demandNoFormatKeys(formatKeysOf(changedSettings(undefined, overrides.changes), '', '.'));
    const { packageImage } = await import('../../packaging/images/package-image.ts');
    const name = functionName(overrides.name ?? imageFunctionName(image), '--name');
    const given = { document: { name, image }, path: undefined, base: undefined, where: '' };
    const platform =
      flags.platform === undefined
        ? await imagePlatform(deployOptions(context, given, flags, overrides.changes))
        : platformOf(flags.platform);
    const packaged = await packageImage(image, overrides.command, platform, '.', {
      destination: destinationOf(context),
    });
    return [
      await deployPackaged(context, await recall(context, given, recalling), { packaged }, overrides, flags),
    ];
  }
  const imported = await importAndTell(context, path, overrides, flags);
  if (imported !== undefined) return deployProject(context, imported.file, overrides, flags, imported);
  const target = targetOf(path);
  if (target.kind === 'project') return deployProject(context, target.file, overrides, flags);
  const described = await recall(context, codeAt(target.path, overrides, flags), recalling);
  const options = deployOptions(context, described, flags, overrides.changes);
  const { packagePath } = await import('../../packaging/package-path.ts');
  const packageWith = (env: unknown): Promise<Packaged> =>
    packagePath({ ...pathRequest(described, target.path, options), env });
  const packaged = await packageWith(undefined);
  return [await deployPackaged(context, described, { packaged, packageWith }, overrides, flags)];
}

/** Without its settings, which depend on those in force. */
function codeAt(
  path: string,
  { name, command, changes, buildKeys = {} }: Overrides,
  flags: DeployFlags,
): Described {
  const formats = changedSettings(undefined, changes.filter(isFormatChange));
  const document = { name: functionName(name ?? defaultName(path), '--name'), command, ...formats };
  return {
    document,
    path: resolve(path),
    base: undefined,
    where: '',
    settingFiles: flags.envFile ?? [],
    buildKeys,
  };
}

async function planTarget(
  context: Context,
  path: string | undefined,
  overrides: Overrides,
  flags: DeployFlags,
): Promise<void> {
  if (flags.image !== undefined)
    throw usage('--plan', 'an image has no plan', 'remove --plan, or give a directory instead of --image');
  const imported = await importAndTell(context, path, overrides, flags);
  if (imported !== undefined) return printPlans(context, imported.functions, flags.platform);
  const target = targetOf(path);
  if (target.kind === 'project')
    return printPlans(context, await projectFunctions(target.file, overrides), flags.platform);
  return printPlans(context, [codeAt(target.path, overrides, flags)], flags.platform, overrides.changes);
}

async function importAndTell(
  context: Context,
  path: string | undefined,
  overrides: Overrides,
  flags: DeployFlags,
): Promise<Imported | undefined> {
  const imported = await importProject(path, overrides, lookUpIn(context, flags));
  for (const line of imported ? [`using ${imported.file}`, ...imported.notices] : []) context.progress(line);
  return imported;
}

async function deployProject(
  context: Context,
  file: string,
  overrides: Overrides,
  flags: DeployFlags,
  imported?: Imported,
): Promise<readonly Deployed[]> {
  if (imported === undefined && dirname(file) !== '.') context.progress(`using ${file}`);
  const prepared = await prepareAll(
    context,
    (imported?.functions ?? (await projectFunctions(file, overrides))).map((one) => ({
      ...one,
      settingFiles: [...(one.settingFiles ?? []), ...(flags.envFile ?? [])],
    })),
    flags,
    { replica: flags.replica },
  );
  return context.withClient(async (client) => {
    const deployed = await putFunctions(context, client, prepared, flags, overrides.changes);
    let left: readonly string[] = [];
    if (imported !== undefined)
      left = (await deployedNames(client, imported.name)).filter((name) => !imported.names.includes(name));
    else if (overrides.name === undefined) left = await undescribed(client, file, prepared);
    for (const name of left)
      context.progress(
        `${name} was deployed from here, but is not in ${file}: baton delete ${name} removes it`,
      );
    return deployed;
  }, flags.replica);
}

async function deployPackaged(
  context: Context,
  described: Described,
  code: Pick<Wanted, 'packaged' | 'packageWith'>,
  { changes, command }: Overrides,
  flags: DeployFlags,
): Promise<Deployed> {
  const { path } = described;
  const name = functionName(String(described.document.name), '--name');
  const stored = { packaging: packagingOf(described, code.packaged), defaults: defaultsOf(described) };
  const wanted = { ...code, ...stored, name, path, changes, command, flags };
  const { reply, document } = await context.withClient(
    (client) => putCode(context, client, wanted),
    flags.replica,
  );
  return {
    reply,
    described: { document, path, packaged: code.packaged, base: undefined, where: '' },
  };
}

function tell(
  context: Context,
  reply: PutFunctionReply,
  { document }: Described,
  { trial, canary }: PutFlags,
): void {
  const { name, revision, traffic, laggards } = reply;
  if (!trial) context.progress(`${name}: registered without a trial start`);
  tellTrial(context, reply);
  noteKeptSettings(context, reply);
  tellWarnings(context, reply);
  warnLaggards(context, name, laggards);
  if (canary !== undefined && reply.canary === undefined)
    context.progress(`${name}: no canary, because there is no other revision to compare it with`);
  if (Number(document['traffic'] ?? 100) < (traffic[revision] ?? 0))
    context.progress(`${name}: this revision gets all traffic, because it is the only one`);
}

type Answer = Omit<
  PutFunctionReply,
  | 'specIndex'
  | 'stagedSecrets'
  | 'trialSkipped'
  | 'trialStartMs'
  | 'triggerWarnings'
  | 'isClonable'
  | 'volumeWarnings'
  | 'volumeRisks'
  | 'discardedFiles'
  | 'keptSettings'
  | 'certificates'
> & {
  readonly certificates?: PutFunctionReply['certificates'];
  readonly tagUrls: readonly string[];
  readonly stagedSecrets?: readonly string[];
  readonly triggerWarnings?: readonly string[];
  readonly hostUrls: readonly string[];
  readonly preview?: unknown;
};

function answerOf({ reply, described }: Deployed): Answer {
  const { urls } = reply;
  const { tag = '', preview } = described.document;
  const tagUrls = tag === '' ? [] : urls.map((url) => `${url}--${String(tag)}`);
  const hostUrls = [...urls, ...tagUrls].flatMap((url) => hostUrl(url) ?? []);
  return {
    ...outcomeOf(reply),
    tagUrls,
    hostUrls,
    routeUrls: reply.routeUrls,
    ...(reply.certificates.length > 0 && { certificates: reply.certificates }),
    ...(preview !== undefined && { preview }),
    ...(reply.canary && { canary: reply.canary }),
    ...(reply.notCloned !== undefined && { notCloned: reply.notCloned }),
    triggers: reply.triggers,
    ...(reply.triggerWarnings.length > 0 && { triggerWarnings: reply.triggerWarnings }),
    ...(reply.stagedSecrets.length > 0 && { stagedSecrets: reply.stagedSecrets }),
  };
}

function textOf(reply: PutFunctionReply, { urls, tagUrls, hostUrls }: Answer, hasWeb: boolean): string {
  // The tag is the end of its URL by path, and of the first label of its host name.
  const tagHostUrl = tagUrls[0] && reply.hostUrl?.replace(`//${reply.name}.`, `//${basename(tagUrls[0])}.`);
  const where =
    urls.length === 0
      ? [hasWeb ? 'no data plane is live yet' : 'no URL, because it has no web process']
      : inPrintedOrder(reply, [
          tagHostUrl,
          ...urls,
          ...tagUrls,
          reply.hostUrl ?? hostUrls[0],
          ...reply.routeUrls,
        ]);
  return `${versionText(reply)}${[...where, ...certificateLines(reply.certificates), ...triggerLines(reply.triggers)].map((line) => `  ${line}\n`).join('')}`;
}
