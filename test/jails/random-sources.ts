/**
 * A handler that returns a value of each random source that its Node has, by name. It uses each during the
 * load too, which seeds its generator and fills its cache.
 */

export const RANDOM_FLAGS = '--experimental-vm-modules --experimental-shadow-realm';

export const RANDOM_SOURCES = `
import crypto from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { promisify } from 'node:util';
import v8 from 'node:v8';
import vm, { createContext } from 'node:vm';
import { WASI } from 'node:wasi';
import { Worker } from 'node:worker_threads';

const DRAW = 'Math.random()';
const hex = (bytes) => Buffer.from(bytes).toString('hex');
const { subtle } = globalThis.crypto;
const sources = {};

const contexts = {
  'a context': () => createContext(),
  'a context without eval': () => vm.createContext({}, { codeGeneration: { strings: false } }),
  'a context with the outer Math': () => vm.createContext({ Math }),
  'an ordinary global': () => vm.createContext(vm.constants.DONT_CONTEXTIFY),
};
/** Each prepares code for a context, and returns a function that runs it. */
const ways = {
  runInContext: (context) => () => vm.runInContext(DRAW, context),
  Script: (context) => new vm.Script('Math.random').runInContext(context),
  compileFunction: (parsingContext) => vm.compileFunction('return ' + DRAW, [], { parsingContext }),
  async SourceTextModule(context) {
    const module = new vm.SourceTextModule('export const { random } = Math;', { context });
    await module.link(() => {});
    await module.evaluate();
    return module.namespace.random;
  },
};
/** Both the code of the load and new code. */
async function addCode(name, prepare) {
  sources[name + ' of the load'] = await prepare();
  sources[name] = async () => (await prepare())();
}
for (const [way, prepare] of Object.entries(ways))
  for (const [kind, create] of Object.entries(contexts)) {
    await addCode(way + ' in ' + kind, () => prepare(create()));
    const early = create();
    sources['new ' + way + ' in ' + kind + ' of the load'] = async () => (await prepare(early))();
  }
await addCode('Math.random', () => Math.random);
await addCode('runInThisContext', () => vm.runInThisContext('Math.random'));
await addCode('runInNewContext', () => vm.runInNewContext('Math.random'));
await addCode('Script.runInNewContext', () => new vm.Script('Math.random').runInNewContext());
await addCode('the Math of a global', () => contexts['an ordinary global']().Math.random);
await addCode('the Function of a global', () => contexts['an ordinary global']().Function('return ' + DRAW));
if (globalThis.ShadowRealm) await addCode('ShadowRealm', () => new ShadowRealm().evaluate('() => ' + DRAW));

const { privateKey } = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' });
const jwk = (key) => JSON.stringify(key.export({ format: 'jwk' }));
const memory = new WebAssembly.Memory({ initial: 1 });
const wasi = new WASI({ version: 'preview1' });
wasi.initialize({ exports: { memory } });
Object.assign(sources, {
  randomBytes: () => hex(crypto.randomBytes(8)),
  'asynchronous randomBytes': async () => hex(await promisify(crypto.randomBytes)(8)),
  randomFillSync: () => hex(crypto.randomFillSync(Buffer.alloc(8))),
  randomFill: async () => hex(await promisify(crypto.randomFill)(Buffer.alloc(8))),
  randomInt: () => crypto.randomInt(2 ** 47),
  'asynchronous randomInt': () => promisify(crypto.randomInt)(2 ** 47),
  randomUUID: () => crypto.randomUUID(),
  'uncached randomUUID': () => crypto.randomUUID({ disableEntropyCache: true }),
  generateKey: async () => jwk(await promisify(crypto.generateKey)('aes', { length: 128 })),
  generateKeySync: () => jwk(crypto.generateKeySync('aes', { length: 128 })),
  generateKeyPair: async () => jwk((await promisify(crypto.generateKeyPair)('ed25519')).publicKey),
  generateKeyPairSync: () => jwk(crypto.generateKeyPairSync('ed25519').publicKey),
  generatePrime: async () => hex(await promisify(crypto.generatePrime)(64)),
  generatePrimeSync: () => hex(crypto.generatePrimeSync(64)),
  ECDH: () => crypto.createECDH('prime256v1').generateKeys('hex'),
  DiffieHellman: () => crypto.getDiffieHellman('modp14').generateKeys('hex'),
  'the nonce of a signature': () => hex(crypto.sign('sha256', Buffer.alloc(1), privateKey)),
  'randomUUID of Web Crypto': () => globalThis.crypto.randomUUID(),
  getRandomValues: () => hex(globalThis.crypto.getRandomValues(new Uint8Array(8))),
  'generateKey of Web Crypto': async () =>
    hex(await subtle.exportKey('raw', await subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt']))),
  createObjectURL: () => URL.createObjectURL(new Blob([])),
  'the boundary of a form': () => new Response(new FormData()).headers.get('content-type'),
  mkdtemp: () => mkdtempSync('/tmp/a'),
  WASI: () => (wasi.wasiImport.random_get(0, 8), hex(memory.buffer.slice(0, 8))),
  async 'a worker thread'() {
    const worker = new Worker('require("worker_threads").parentPort.postMessage(Math.random())', { eval: true });
    return (await Promise.all([once(worker, 'message'), once(worker, 'exit')]))[0][0];
  },
});
if (crypto.randomUUIDv7) sources.randomUUIDv7 = () => crypto.randomUUIDv7().slice(-12);
if (crypto.encapsulate) {
  const { publicKey } = crypto.generateKeyPairSync('x25519');
  sources.encapsulate = () => hex(crypto.encapsulate(publicKey).sharedKey);
}
const sqlite = await import('node:sqlite').catch(() => undefined);
for (const call of sqlite ? ['random()', 'randomblob(8)'] : [])
  await addCode('SQLite’s ' + call, () => {
    const query = new sqlite.DatabaseSync(':memory:').prepare('select hex(' + call + ') as value');
    return () => query.get().value;
  });

async function sample() {
  const values = {};
  for (const [name, draw] of Object.entries(sources)) values[name] = await draw();
  return values;
}
await sample();
const isClone = v8.startupSnapshot.isBuildingSnapshot();
let first;
export default async (request, env, { sandbox }) => ({ sandbox, isClone, values: await (first ??= sample()) });`;

export interface RandomSample {
  readonly sandbox: string;
  readonly isClone: boolean;
  readonly values: Readonly<Record<string, unknown>>;
}

/** The names of the sources that have the same value in both. */
export function sharedSources(one: RandomSample, other: RandomSample): readonly string[] {
  return Object.keys(one.values).filter((name) => one.values[name] === other.values[name]);
}
