/**
 * Where an issuer's metadata is looked for: the three places of the MCP specification's "Authorization Server
 * Discovery".
 */
import { expect, it, onTestFinished } from 'vitest';
import { fetchKeySet } from '../../../src/adapters/jwt/key-set.ts';
import { Issuer } from '../../fixtures/issuer.ts';

async function keysOf(path: string, metadataPath: string, elsewhere?: Issuer['elsewhere']): Promise<string> {
  const issuer = await Issuer.start();
  onTestFinished(() => issuer.close());
  issuer.url += path;
  issuer.metadataPath = metadataPath;
  issuer.elsewhere = elsewhere ?? issuer.elsewhere;
  return (await fetchKeySet({ issuer: issuer.url, audience: 'shop' })).json;
}

it.each([
  ['', '/.well-known/openid-configuration'],
  ['', '/.well-known/oauth-authorization-server'],
  ['/tenant', '/tenant/.well-known/openid-configuration'],
  // RFC 8414, sections 3.1 and 5
  ['/tenant', '/.well-known/oauth-authorization-server/tenant'],
  ['/tenant', '/.well-known/openid-configuration/tenant'],
])('finds the keys of an issuer with the path "%s" through %s', async (path, metadataPath) => {
  expect(await keysOf(path, metadataPath)).toContain('"kid":"first"');
});

it.each([
  [403, ''],
  [200, '<html>'],
  [200, '{"error":"no such route"}'],
])('looks further after the response %i %s', async (status, body) => {
  const keys = await keysOf('', '/.well-known/oauth-authorization-server', { status, body });
  expect(keys).toContain('"kid":"first"');
});

it('takes no metadata of another tenant, and names the way out', async () => {
  await expect(keysOf('/tenant', '/.well-known/oauth-authorization-server')).rejects.toThrow(
    /returned 404, and no OAuth metadata names its keys; check jwt.issuer, or set jwt.jwksUrl/,
  );
});
