/** A value that a Lambda project declares, but that baton cannot determine, keeps the one in force. */
import { describe, expect, it } from 'vitest';
import { parseFunctionDocument, toFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import type { Existing } from '../../../src/cli/deploy/lambda-project/existing.ts';
import { importProject } from '../../../src/cli/deploy/lambda-project/import.ts';
import { routeText } from '../../../src/cli/deploy/lambda-project/protection.ts';
import type { SettingFlags } from '../../../src/cli/deploy/project/setting-flags.ts';
import { changesOf } from '../../../src/cli/deploy/project/settings.ts';
import { project } from '../packaging/served.ts';

type Files = Readonly<Record<string, string>>;

/** Keeps the functions as a cluster does. */
class Cluster {
  readonly functions = new Map<string, Existing>();
  notices = '';

  async deploy(files: Files, flags: SettingFlags = {}): Promise<Existing['settings']> {
    const directory = project({ 'app.mjs': 'export const a = () => 1;', ...files });
    const overrides = { name: 'shop', command: [], changes: changesOf(flags) };
    const result = await importProject(directory, overrides, async (name) => this.functions.get(name));
    for (const { document, imported } of result?.functions ?? []) {
      const { lambda: _lambda, ...keys } = document;
      const parsed = parseFunctionDocument({ ...keys, artifact: '0'.repeat(64), entry: 'index.mjs' });
      const settings = { ...toFunctionDocument(parsed) };
      this.functions.set(parsed.name, { settings, facts: imported?.facts, secrets: [] });
    }
    this.notices = result?.notices.join('\n') ?? '';
    return this.functions.get('shop')?.settings ?? {};
  }

  get routes(): readonly string[] {
    const routes = this.functions.get('shop')?.facts?.routes ?? [];
    return routes.map((one) => `${routeText(one)}${one.isProtected ? ' protected' : ''}`).toSorted();
  }
}

/** The values of its parameter `P` are `known`, and unknown with {@link OVERRIDE}. */
const sam = (known: string, properties: string, more = ''): Files => ({
  'template.yaml': `Transform: AWS::Serverless-2016-10-31
Parameters: { P: { Type: String, Default: "${known}" } }
Globals: { Function: { Runtime: nodejs22.x, Handler: app.a }, ${more} }
Resources: { A: { Type: 'AWS::Serverless::Function', Properties: { ${properties} } } }`,
});
const OVERRIDE = { 'samconfig.toml': '[staging.deploy.parameters]\nparameter_overrides = "P=other"' };
const route = (path: string, method = 'get'): string =>
  `{ Type: HttpApi, Properties: { Path: ${path}, Method: ${method} } }`;
const schedule = (rate: string, more = ''): string =>
  `{ Type: Schedule, Properties: { Schedule: ${rate}, ${more} } }`;
const events = (...all: readonly string[]): string =>
  `Events: { ${all.map((one, i) => `E${i}: ${one}`).join(', ')} }`;
const cors = (rule: string): string => `HttpApi: { CorsConfiguration: { ${rule} } }`;
const service = (own: string, provider = ''): Files => ({
  'serverless.yml': `service: shop\nprovider: { name: aws, ${provider} }\nfunctions: { a: { handler: app.a, ${own} } }`,
});

describe('a parameter that samconfig begins to override', () => {
  it.each([
    ['env.TABLE', sam('orders', 'Environment: { Variables: { TABLE: !Ref P } }')],
    ['timeoutMs', sam('300', 'Timeout: !Ref P')],
    ['memoryLimitMiB', sam('2048', 'MemorySize: !Ref P')],
    ['max', sam('3', 'ReservedConcurrentExecutions: !Ref P')],
    ['triggers', sam('rate(1 hour)', events(schedule('!Ref P')))],
    ['triggers', sam('true', events(schedule('rate(1 hour)', 'Enabled: !Ref P')))],
    [
      'cors.origins',
      sam('https://a.example', events(route('/a')), cors('AllowOrigins: [!Ref P], AllowCredentials: true')),
    ],
    [
      'cors.headers',
      sam('x-a', events(route('/a')), cors("AllowOrigins: ['*'], AllowHeaders: [x-b, !Ref P]")),
    ],
    ['GET /v1/{id}', sam('v1', events(route("!Sub '/${P}/{id}'")), cors("AllowOrigins: ['*']"))],
    ['POST /a', sam('post', events(route('/a', '!Ref P')))],
  ])('changes nothing, and the deployment names %s', async (kept, files) => {
    const cluster = new Cluster();
    const before = await cluster.deploy(files);
    expect(await cluster.deploy({ ...files, ...OVERRIDE })).toEqual(before);
    expect(await cluster.deploy({ ...files, ...OVERRIDE })).toEqual(before);
    expect(cluster.notices.split('\n').find((line) => line.includes('kept as deployed'))).toContain(kept);
  });

  it('keeps a value until the file drops its key, or a flag changes it', async () => {
    const cluster = new Cluster();
    const files = sam('30', 'Timeout: !Ref P, Environment: { Variables: { A: !Ref P, B: !Ref P } }');
    await cluster.deploy(files);
    await cluster.deploy({ ...files, ...OVERRIDE }, { env: ['A=flag', 'B-'] });
    const { env } = await cluster.deploy({ ...files, ...OVERRIDE });
    expect(env).toEqual({ A: 'flag', BATON_LAMBDA_PROJECT: expect.any(String) });
    const dropped = await cluster.deploy({ ...sam('30', ''), ...OVERRIDE });
    expect([dropped['timeoutMs'], Object.keys(dropped['env'] as object)]).toEqual([
      60_000,
      ['BATON_LAMBDA_PROJECT'],
    ]);
  });
});

it('the unreadable parts of a serverless.yml keep their values', async () => {
  const cluster = new Cluster();
  const before = await cluster.deploy(
    service('environment: { A: a }, events: [{ schedule: rate(1 day) }]', 'region: eu-north-1'),
  );
  const unreadable = service(
    "environment: '${file(env.js)}', events: '${file(events.js)}'",
    "region: '${env:REGION}'",
  );
  expect(await cluster.deploy(unreadable)).toEqual(before);
});

describe('beside an unknown schedule', () => {
  const withRates = (...rates: readonly string[]): Files =>
    sam('rate(1 hour)', events(schedule('!Ref P'), ...rates.map((rate) => schedule(`rate(${rate})`))));
  const triggersAfter = async (cluster: Cluster, files: Files, flags?: SettingFlags): Promise<unknown> =>
    (await cluster.deploy({ ...files, ...OVERRIDE }, flags))['triggers'];

  it('the others change and go as the file says', async () => {
    const cluster = new Cluster();
    await cluster.deploy(withRates('2 hours'));
    expect(await triggersAfter(cluster, withRates('2 hours'))).toEqual([
      { every: '2 hours' },
      { every: '1 hour' },
    ]);
    expect(await triggersAfter(cluster, withRates('3 hours'))).toEqual([
      { every: '3 hours' },
      { every: '1 hour' },
    ]);
    expect(await triggersAfter(cluster, withRates())).toEqual([{ every: '1 hour' }]);
  });

  it('a replaced one does not become its value', async () => {
    const cluster = new Cluster();
    await triggersAfter(cluster, withRates('2 hours'));
    expect(await triggersAfter(cluster, withRates('3 hours'))).toEqual([{ every: '3 hours' }]);
  });

  it('a change that leaves two candidates is refused, and its hint works', async () => {
    const cluster = new Cluster();
    await cluster.deploy(withRates('2 hours'));
    await expect(triggersAfter(cluster, withRates('3 hours'))).rejects.toThrow('nor which of those in force');
    await triggersAfter(cluster, withRates('3 hours'), {
      set: ['triggers=[{cron: rate(3 hours)}, {cron: rate(1 hour)}]'],
    });
    expect(await triggersAfter(cluster, withRates('3 hours'))).toEqual([
      { every: '3 hours' },
      { every: '1 hour' },
    ]);
  });
});

describe('a route with an unknown path', () => {
  it('stays while other routes are renamed', async () => {
    const cluster = new Cluster();
    const beside = (path: string): Files => sam('/a', events(route('!Ref P'), route(path)));
    await cluster.deploy(beside('/b'));
    await expect(cluster.deploy({ ...beside('/c'), ...OVERRIDE })).rejects.toThrow('which of GET /a, GET /b');
    await cluster.deploy({ ...beside('/b'), ...OVERRIDE });
    await cluster.deploy({ ...beside('/c'), ...OVERRIDE });
    expect(cluster.routes).toEqual(['GET /a', 'GET /c']);
  });

  it('gets the protection that the file adds, and still closes the other routes', async () => {
    const cluster = new Cluster();
    await cluster.deploy(sam('/a', events(route('!Ref P'), route('/b'))));
    const guarded = route('!Ref P', 'get, Auth: { Authorizer: AWS_IAM }');
    await cluster.deploy({ ...sam('/a', events(guarded, route('/b'))), ...OVERRIDE });
    expect(cluster.routes).toEqual(['GET /a protected', 'GET /b protected']);
  });
});

it('a function with an unknown runtime does not lose its routes at the gateway', async () => {
  const cluster = new Cluster();
  const second = "B: { Type: 'AWS::Serverless::Function' }, A:";
  const template = sam('nodejs22.x', `Runtime: !Ref P, ${events(route('/a'))}`)['template.yaml'] ?? '';
  const files = { 'template.yaml': template.replace('A:', second) };
  await cluster.deploy(files);
  await expect(cluster.deploy({ ...files, ...OVERRIDE })).rejects.toThrow('shop-a would lose its routes');
});
