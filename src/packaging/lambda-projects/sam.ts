/** Reads the functions of a SAM template: https://docs.aws.amazon.com/serverless-application-model/latest/developerguide/sam-resource-function.html */
import { join } from 'node:path';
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
import { childOf } from './tree.ts';

/** Signs of access rules in an OpenAPI definition, or of a part that is in another file. */
const OPENAPI_RULES = /^(?:security|x-amazon-apigateway-(?:auth|policy|endpoint)[\w-]*|Fn::Transform)$/;

export function samFunctions(template: Field, base: string): readonly DeclaredFunction[] {
  const resources = template.at('Resources').children;
  const hasFirewall = resources.some((one) => one.at('Type').text?.endsWith('::WebACLAssociation'));
  return resources
    .filter((resource) => resource.at('Type').text === 'AWS::Serverless::Function')
    .map((resource) => functionOf(resource, template, base, hasFirewall));
}

function functionOf(resource: Field, template: Field, base: string, hasFirewall: boolean): DeclaredFunction {
  const own = resource.at('Properties');
  const globals = template.at('Globals', 'Function');
  const property = (key: string): Field => own.at(key).or(globals.at(key));
  const events = own.at('Events').children;
  const code = property('CodeUri');
  const obstacles = [
    [resource.at('Condition').exists, 'baton does not evaluate its Condition'],
    [property('PackageType').take() === 'Image', 'it is a Lambda image'],
    [own.at('InlineCode').exists, 'its code is inline; move it to a file, and set CodeUri'],
    [code.exists && (code.text ?? '://').includes('://'), 'its CodeUri is not a local directory'],
    [property('DurableConfig').exists, 'durable executions need AWS'],
  ] as const;
  resource.at('Type').apply();
  return {
    field: resource,
    directory: join(base, code.take() ?? resource.at('Metadata', 'DockerContext').text ?? '.'),
    handler: property('Handler').take() ?? '',
    runtime: property('Runtime').take() ?? '',
    obstacle: obstacles.find(([applies]) => applies)?.[1],
    build: resource.at('Metadata'),
    env: variablesOf(globals.at('Environment', 'Variables'), own.at('Environment', 'Variables')),
    limits: limitsOf(property('Timeout'), property('MemorySize'), property('ReservedConcurrentExecutions')),
    routes: events.flatMap((event) => routeOf(event, template, hasFirewall) ?? []),
    url: urlOf(property('FunctionUrlConfig')),
    triggers: events.flatMap(schedulesOf),
  };
}

function routeOf(event: Field, template: Field, hasFirewall: boolean): DeclaredRoute | undefined {
  const type = event.at('Type').text;
  const on = event.at('Properties');
  const [method, path] = [on.at('Method'), on.at('Path')];
  if ((type !== 'Api' && type !== 'HttpApi') || method.isUnknown || path.isUnknown) return undefined;
  if (type === 'Api' && (method.text === undefined || path.text === undefined))
    throw event.error('its Path or its Method is missing', 'set both under Properties');
  event.at('Type').apply();
  const id = on.at(`${type === 'Api' ? 'Rest' : ''}ApiId`).apply();
  const referred = childOf(id.written, 'Ref')?.value ?? id.text;
  const api = template.at('Resources', typeof referred === 'string' ? referred : '');
  const setting = (key: string): Field => api.at('Properties', key).or(template.at('Globals', type, key));
  const apiRules = [api.at('Properties', 'Auth'), template.at('Globals', type, 'Auth')];
  const rule = (key: string, ofApi = key): Field | undefined =>
    [on.at('Auth', key), ...apiRules.map((rules) => rules.at(ofApi))].find((one) => one.exists);
  const authorizer = rule('Authorizer', 'DefaultAuthorizer');
  const endpoint = setting('EndpointConfiguration');
  const protections = [
    hasFirewall,
    id.exists && api.at('Type').text !== `AWS::Serverless::${type}`,
    authorizer !== undefined && authorizer.text !== 'NONE',
    rule('ApiKeyRequired')?.isOn,
    rule('ResourcePolicy')?.isOn,
    endpoint.text === 'PRIVATE' || endpoint.at('Type').text === 'PRIVATE' || endpoint.at('Type').isUnknown,
    setting('Domain').at('MutualTlsAuthentication').isOn,
    ['Policy', 'DefinitionUri', 'DisableExecuteApiEndpoint'].some((key) => setting(key).isOn),
    setting('DefinitionBody').isUnknown || setting('DefinitionBody').mentions(OPENAPI_RULES),
  ];
  return {
    ...methodAndPath(event, method.take() ?? 'ANY', path.take() ?? '$default'),
    event: type === 'Api' || on.at('PayloadFormatVersion').take()?.startsWith('1') === true ? '1.0' : '2.0',
    isProtected: protections.includes(true),
    cors: corsOf(setting(type === 'Api' ? 'Cors' : 'CorsConfiguration')),
  };
}

function urlOf(url: Field): DeclaredRoute | undefined {
  if (!url.exists) return undefined;
  url.at('InvokeMode').take();
  const isProtected = url.at('AuthType').text !== 'NONE';
  if (!isProtected) url.at('AuthType').apply();
  return { method: 'ANY', path: '$default', event: '2.0', isProtected, cors: corsOf(url.at('Cors')) };
}

function schedulesOf(event: Field): readonly object[] {
  const on = event.at('Properties');
  if (event.at('Type').text?.startsWith('Schedule') !== true) return [];
  const triggers = triggersOf(on, on.at('Schedule').or(on.at('ScheduleExpression')));
  if (triggers.length > 0) event.at('Type').apply();
  return triggers;
}
