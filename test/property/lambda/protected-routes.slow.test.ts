/**
 * Generated projects pass through the import, the gateway's router and the handler's router. A model of API
 * Gateway judges the results.
 */
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { importProject } from '../../../src/cli/deploy/lambda-project/import.ts';
import { GATEWAY_HEADER, type ProjectFacts } from '../../../src/lib/formats.ts';
import { forwardedText, routeOf } from '../../../src/runtime/formats/lambda-routes.ts';
import { project } from '../../unit/packaging/served.ts';
import { apiOf, SAM_CONFIG, templates, textOf, type Route, type Template } from './templates.ts';

interface Request {
  readonly method: string;
  readonly url: string;
}

interface Deployed {
  readonly name: string;
  readonly isPublic: boolean;
  readonly facts: ProjectFacts;
}

const longer = (path: string): string[] => ['a', 'b', 'c'].map((segment) => `${path}/${segment}`);
const PAIRS = longer('').flatMap(longer);
const REQUESTS: readonly Request[] = [
  '/',
  ...longer(''),
  ...PAIRS,
  ...PAIRS.map((path) => `${path}/a`),
].flatMap((url) => ['GET', 'POST'].map((method) => ({ method, url })));

/** Searches the tree of one API's resources. An HTTP API first searches without its greedy ones. */
function choiceOfAws(routes: readonly Route[], { method, url }: Request): Route | undefined {
  const segments = url.split('/').filter(Boolean);
  const at = (path: readonly string[]): Route | undefined =>
    [method, 'ANY'].flatMap((name) =>
      routes.filter((one) => one.method === name && one.path === `/${path.join('/')}`),
    )[0];
  const search = (path: readonly string[], isGreedy: boolean): Route | undefined => {
    const next = segments[path.length];
    if (next === undefined) return at(path);
    return (
      search([...path, next], isGreedy) ??
      search([...path, `{p${path.length}}`], isGreedy) ??
      (isGreedy ? at([...path, '{rest+}']) : undefined)
    );
  };
  return (routes[0]?.isHttpApi ? search([], false) : undefined) ?? search([], true);
}

function choicesOfAws({ routes }: Template, request: Request): readonly Route[] {
  return [...new Set(routes.map(apiOf))].flatMap(
    (api) =>
      choiceOfAws(
        routes.filter((one) => apiOf(one) === api),
        request,
      ) ?? [],
  );
}

async function deploy(directory: string, template: Template): Promise<readonly Deployed[]> {
  const file = join(directory, 'template.yaml');
  writeFileSync(file, `# AWS::Serverless\n${textOf(template)}`);
  const result = await importProject(file, { name: undefined, command: [], changes: [] }, () =>
    Promise.resolve(undefined),
  );
  return (result?.functions ?? []).flatMap(({ document, imported }) =>
    imported
      ? { name: String(document.name), isPublic: document['access'] === undefined, facts: imported.facts }
      : [],
  );
}

/** @returns the function whose handler runs */
function reached(
  all: readonly Deployed[],
  { name, facts }: Deployed,
  request: Request,
  headers: object,
): string | undefined {
  const routed = routeOf(facts, { ...request, headers, rawHeaders: [] } as unknown as IncomingMessage);
  if (routed !== undefined && 'status' in routed) return undefined;
  if (facts.isGateway !== true) return name;
  const target = all.find((one) => one.name === routed?.route.target);
  return (
    routed &&
    target &&
    reached(all, target, request, {
      'x-baton-caller': `function:${name}`,
      [GATEWAY_HEADER]: forwardedText(routed),
    })
  );
}

const functionOf = ({ routes }: Template, { handler }: Route): string =>
  routes.every((one) => one.handler === handler) ? 'project' : `project-f${handler}`;
const newDirectory = (): string => project({ 'app.mjs': '', 'samconfig.toml': SAM_CONFIG });

it(
  'no request for a protected route reaches a handler without a credential',
  { timeout: 60_000 },
  async () => {
    const directory = newDirectory();
    let checked = 0;
    const property = fc.property(templates, async (template) => {
      const all = await deploy(directory, template);
      for (const request of REQUESTS) {
        const choices = choicesOfAws(template, request);
        if (choices.every(({ rule }) => rule === undefined)) continue;
        // Another API may serve the same request to everyone.
        const allowed = new Set(
          choices.filter(({ rule }) => rule === undefined).map((one) => functionOf(template, one)),
        );
        for (const address of all.filter(({ isPublic }) => isPublic))
          for (const headers of [{}, { 'x-baton-caller': 'function:web' }]) {
            checked++;
            const handler = reached(all, address, request, headers);
            if (handler !== undefined && !allowed.has(handler))
              throw new Error(`${request.method} ${address.name}${request.url} reached ${handler}`);
          }
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
    expect(checked).toBeGreaterThan(3_000);
  },
);

it(
  'each declared API has an address at which its requests reach the handlers that AWS chooses',
  { timeout: 60_000 },
  async () => {
    const directory = newDirectory();
    const property = fc.property(templates, async ({ routes }) => {
      const open = routes
        .filter(({ apiNumber }) => apiNumber === 0)
        .map((one) => ({ ...one, apiNumber: 1, rule: undefined, disguise: undefined }));
      fc.pre(open.length > 0);
      const template = { isSam: true, routes: open };
      const all = await deploy(directory, template);
      for (const api of new Set(open.map(apiOf))) {
        const own = open.filter((one) => apiOf(one) === api);
        const serves = (address: Deployed): boolean =>
          REQUESTS.every((request) => {
            const choice = choiceOfAws(own, request);
            return (
              choice === undefined || reached(all, address, request, {}) === functionOf(template, choice)
            );
          });
        expect(all.filter(({ isPublic }) => isPublic).some(serves), api).toBe(true);
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 150 });
  },
);
