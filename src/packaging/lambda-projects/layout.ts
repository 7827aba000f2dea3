/**
 * Maps a Lambda project to ordinary functions. A single function gets the project's name. Of several, each gets a name
 * of its own, and a gateway gets the project's. Open and protected routes together need a second gateway, because
 * baton checks credentials for a whole function.
 */
import { crc32 } from 'node:zlib';
import { PRIVATE_SUFFIX, type LambdaRoute } from '../../lib/formats.ts';
import { limits } from '../../lib/limits.ts';
import { invalidPath } from '../files/source.ts';
import { nameOf } from '../formats/function-name.ts';
import { codeOf, type LambdaCode } from './code.ts';
import type { DeclaredFunction, DeclaredRoute } from './declared.ts';
import { unappliedLines, type LambdaProject } from './project.ts';

export interface Member {
  readonly name: string;
  /** Undefined: it is a gateway. */
  readonly handler?: { readonly declared: DeclaredFunction; readonly code: LambdaCode };
  /** Those of its own address, in the order in which they are tried. */
  readonly routes: readonly LambdaRoute[];
  readonly cors: object | undefined;
  /** `open`: the file declares an open route at this address. `gateway`: callers reach it through a gateway. */
  readonly reach: 'open' | 'closed' | 'gateway';
}

export interface Layout {
  /** Gateways come last, so that their targets exist. */
  readonly members: readonly Member[];
  /** About the file. */
  readonly notices: readonly string[];
}

const MAX_NAME_CHARS = 63;
/** A route as JSON, without its path. */
const MAX_ROUTE_BYTES = 80 + MAX_NAME_CHARS;

/** @throws BatonError `invalid-argument` if no function can be deployed */
export function layoutOf(project: LambdaProject, name: string): Layout {
  demandSmallEnough(project);
  const isSingle = project.functions.length === 1;
  const notices: string[] = [];
  const obstacles: string[] = [];
  const members: Member[] = [];
  const routes: DeclaredRoute[] = [];
  for (const declared of project.functions) {
    const { field, url } = declared;
    const code = codeOf(declared);
    const own = isSingle ? name : memberName(name, field.key);
    // On AWS, a function URL is an address of its own.
    const direct = isSingle ? [...declared.routes, ...(url ? [url] : [])] : url ? [url] : declared.routes;
    const target = typeof code === 'string' ? undefined : own;
    routes.push(...(isSingle ? direct : declared.routes).map((route) => ({ ...route, target })));
    if (typeof code === 'string') {
      obstacles.push(`${field.apply().key} is not deployed, because ${code}`);
      continue;
    }
    const isBehindGateway = !isSingle && url === undefined && direct.length > 0;
    const address = addressOf(direct, isBehindGateway ? [] : notices);
    members.push({
      name: own,
      handler: { declared, code },
      ...address,
      ...(isBehindGateway && { reach: 'gateway', cors: undefined }),
    });
  }
  if (members.length === 0) throw nothingToDeploy(project, obstacles);
  if (routes.some(({ target }) => target !== undefined)) {
    const gateway = addressOf(routes, isSingle ? [] : notices);
    if (!isSingle) members.push({ name, ...gateway });
    if (gateway.reach === 'open' && routes.some(({ isProtected }) => isProtected))
      members.push({ name: name + PRIVATE_SUFFIX, ...gateway, reach: 'closed' });
  }
  return {
    members,
    notices: [...obstacles.map((one) => `warning: ${one}`), ...notices, ...unappliedLines(project)],
  };
}

/** A gateway's variables must hold all routes. */
function demandSmallEnough({ functions }: LambdaProject): void {
  const hint = 'split the file into several projects';
  let bytes = 0;
  for (const [i, { field, routes }] of functions.entries()) {
    if (i === limits.templateFunctions) throw field.error(`more than ${i} functions`, hint);
    for (const { path } of routes) bytes += Buffer.byteLength(path) + MAX_ROUTE_BYTES;
    if (bytes > limits.envBytes) throw field.error('too many routes for one address', hint);
  }
}

function memberName(project: string, id: string): string {
  const name = `${project}-${nameOf(id)}`;
  if (name === project + PRIVATE_SUFFIX) return `${name}-function`;
  if (name.length <= MAX_NAME_CHARS) return name;
  const hash = crc32(`${project}-${id}`).toString(36);
  return `${name.slice(0, MAX_NAME_CHARS - hash.length)}${hash}`;
}

/** @param notices gets the rules that one address cannot keep apart */
function addressOf(
  declared: readonly DeclaredRoute[],
  notices: string[],
): Pick<Member, 'routes' | 'cors' | 'reach'> {
  const byKey = new Map<string, LambdaRoute>();
  for (const { cors: _cors, ...route } of declared) {
    const key = `${route.method} ${route.path.replaceAll(/\{[^+}]+/g, '{')}`;
    const first = byKey.get(key);
    if (first === undefined || route.isProtected) byKey.set(key, route);
    if (first !== undefined)
      notices.push(`warning: ${route.method} ${route.path} is declared twice, and only one of them applies`);
  }
  const withCors = declared.find(({ cors }) => cors !== undefined);
  if (withCors && declared.some(({ cors }) => JSON.stringify(cors) !== JSON.stringify(withCors.cors)))
    notices.push(`warning: the CORS rule of ${withCors.method} ${withCors.path} applies to all routes`);
  const routes = [...byKey.values()].toSorted((one, other) => rankOf(one).localeCompare(rankOf(other)));
  return { routes, cors: withCors?.cors, reach: routes.some((one) => !one.isProtected) ? 'open' : 'closed' };
}

/** A literal segment outranks a parameter, which outranks a greedy one. Then a method outranks ANY. */
function rankOf({ path, method }: LambdaRoute): string {
  if (path === '$default') return '4';
  const ranks = path.split('/').map((one) => (one.endsWith('+}') ? 3 : one.startsWith('{') ? 2 : 1));
  return `${ranks.join('')}0${Number(method === 'ANY')}`;
}

function nothingToDeploy({ file }: LambdaProject, [first, ...others]: readonly string[]): Error {
  const more = others.length === 0 ? '' : `; nor are ${others.length} more`;
  return invalidPath(
    `${file}: ${first === undefined ? 'it declares no function of SAM or the Serverless Framework' : first + more}`,
    'baton runs Lambda functions in Node, Python, Go and Rust, and any bootstrap: see docs/functions/lambda.md',
  );
}
