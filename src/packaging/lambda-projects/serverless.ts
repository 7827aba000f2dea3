/** Reads the functions of a serverless.yml: https://www.serverless.com/framework/docs/providers/aws/guide/serverless.yml */
import {
  corsOf,
  limitsOf,
  methodAndPath,
  triggersOf,
  variablesOf,
  type DeclaredFunction,
  type DeclaredRoute,
} from './declared.ts';
import type { Field } from './field.ts';

/** Plugins and CloudFormation resources that may add access rules to any route. */
const GUARDING_PLUGIN = /auth|waf|whitelist|allowlist|api-?key/i;
const GUARDING_RESOURCE = /^(?:AuthorizationType|AuthType|ApiKeyRequired)$|::WebACLAssociation$/;

export function serverlessFunctions(service: Field, base: string): readonly DeclaredFunction[] {
  const provider = service.at('provider');
  provider.at('name').apply();
  const resources = service.at('resources');
  const isGuarded =
    service.at('plugins').mentions(GUARDING_PLUGIN) ||
    [resources, ...resources.children].some((one) => one.mentions(GUARDING_RESOURCE)) ||
    ['Resources', 'extensions'].some((key) =>
      resources.at(key, 'ApiGatewayRestApi').mentions(/^(?:Policy|PRIVATE)$/),
    );
  // A list joins the functions of several files.
  const entries = service
    .at('functions')
    .children.flatMap((one) => (/^\d+$/.test(one.key) ? one.children : one));
  return entries.map((one) => functionOf(one, provider, base, isGuarded));
}

function functionOf(own: Field, provider: Field, base: string, isGuarded: boolean): DeclaredFunction {
  const property = (key: string): Field => own.at(key).or(provider.at(key));
  const events = own.at('events').children;
  const schedules = events.map((event) => event.at('schedule'));
  const region = provider.at('region').take();
  return {
    field: own,
    directory: base,
    handler: own.at('handler').take() ?? '',
    runtime: property('runtime').take() ?? 'nodejs',
    obstacle: own.at('image').isOn && !own.isUnknown ? 'it is a Lambda image' : undefined,
    env: new Map([
      ...(region === undefined ? [] : [['AWS_REGION', region] as const]),
      ...variablesOf(provider.at('environment'), own.at('environment')),
    ]),
    limits: limitsOf(property('timeout'), property('memorySize'), own.at('reservedConcurrency')),
    routes: events.flatMap((event) => routeOf(event, provider, isGuarded) ?? []),
    url: urlOf(own.at('url'), isGuarded),
    triggers: schedules.flatMap((on) => triggersOf(on, on.text === undefined ? on.at('rate') : on)),
  };
}

function routeOf(event: Field, provider: Field, isGuarded: boolean): DeclaredRoute | undefined {
  const isRest = event.at('http').exists;
  const on = event.at(isRest ? 'http' : 'httpApi');
  // Other integrations build their events from templates.
  const isProxy = !on.at('integration').exists || /proxy/i.test(on.at('integration').text ?? '');
  const isKnown = !on.at('method').isUnknown && !on.at('path').isUnknown;
  if (!on.exists || !isKnown || !isProxy || on.at('async').isOn) return undefined;
  on.at('integration').apply();
  const [method, path = isRest ? undefined : '*'] = on.take()?.trim().split(/\s+/) ?? [
    on.at('method').take() ?? (isRest ? undefined : '*'),
    on.at('path').take(),
  ];
  if (method === undefined || path === undefined)
    throw on.error('its method or its path is missing', 'write it like GET /notes/{id}');
  const api = provider.at(isRest ? 'apiGateway' : 'httpApi');
  const endpoint = provider.at('endpointType');
  const protections = [
    on.at('authorizer'),
    on.at('private'),
    // With an id, the API and its rules are defined elsewhere.
    ...['resourcePolicy', 'restApiId', 'id', 'disableDefaultEndpoint'].map((key) => api.at(key)),
    ...(isRest ? [provider.at('resourcePolicy')] : []),
  ];
  const isPrivate = isRest && (endpoint.isUnknown || endpoint.text?.toLowerCase() === 'private');
  return {
    ...methodAndPath(on, method, path),
    event: isRest || api.at('payload').take()?.startsWith('1') === true ? '1.0' : '2.0',
    isProtected: isGuarded || isPrivate || protections.some((one) => one.isOn),
    cors: corsOf((isRest ? on : api).at('cors'), '*'),
  };
}

function urlOf(url: Field, isGuarded: boolean): DeclaredRoute | undefined {
  if (!url.exists || (url.take() ?? 'true') !== 'true') return undefined;
  url.at('invokeMode').take();
  const isProtected = isGuarded || url.at('authorizer').isOn;
  return { method: 'ANY', path: '$default', event: '2.0', isProtected, cors: corsOf(url.at('cors'), '*') };
}
