/** A data plane routes a request for a domain, with an uploaded certificate and a JWT. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { SWITCH_ADDRESS } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { hostOf, siteCertificates } from '../../cluster/testbed/site-certificates.ts';
import { PATIENCE_MS } from '../hosts/stage.ts';
import type { Role, Scene } from './role.ts';

const ISSUER_PORT = 9_100;
const ISSUER = `http://${SWITCH_ADDRESS}:${ISSUER_PORT}`;
const AUDIENCE = 'site';

/** @returns a token */
async function startIssuer(): Promise<string> {
  const { publicKey, privateKey } = await generateKeyPair('ES256');
  const keySet = JSON.stringify({ keys: [await exportJWK(publicKey)] });
  const server = createServer((_, response) => response.end(keySet));
  await once(server.listen(ISSUER_PORT, SWITCH_ADDRESS), 'listening');
  return new SignJWT({ iss: ISSUER, aud: AUDIENCE, sub: 'caller' })
    .setProtectedHeader({ alg: 'ES256' })
    .setExpirationTime('2d')
    .sign(privateKey);
}

export async function dataPlaneRole({ stage, code, victim, other }: Scene): Promise<Role> {
  const domain = hostOf(0);
  const headers = { host: domain, authorization: `Bearer ${await startIssuer()}` };
  const { ca, key, chainOf } = await siteCertificates();
  await stage.api.mutate('setCertificate', { cert: chainOf(0), key });
  const jwt = { issuer: ISSUER, jwksUrl: `${ISSUER}/keys`, audience: AUDIENCE };
  await code.deployHandler('site', { routes: [domain], access: 'jwt', jwt });
  async function call({ address }: HostMachine): Promise<string> {
    const signal = AbortSignal.timeout(PATIENCE_MS);
    const request = get({ host: address, servername: domain, ca, headers, agent: false, signal });
    const [response] = (await once(
      request.on('error', () => undefined),
      'response',
    )) as [IncomingMessage];
    response.resume();
    return response.statusCode === 200 ? '' : `status ${response.statusCode}`;
  }
  return {
    endings: ['killed'],

    probe: () => call(victim.host),
    probeOthers: () => call(other),
  };
}
