/** Generates the files of a deployment in this process, from the arguments of `baton generate`. */
import { parseArgs } from 'node:util';
import {
  generateClient,
  generateKey,
  generateRenewal,
  generateSite,
  wrong,
  type Generated,
} from '../../src/hosting/deployment/generate.ts';

export async function makeFiles(argv: readonly string[]): Promise<Generated> {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    args: [...argv],
    allowPositionals: true,
    options: {
      out: text,
      cluster: text,
      replicas: text,
      'data-planes': text,
      workers: text,
      isolation: text,
      'no-tls': { type: 'boolean', default: false },
      new: { type: 'boolean', default: false },
    },
  });
  const [kind, ...names] = positionals;
  if (kind === 'hosts' || kind === 'compose' || kind === 'kubernetes')
    return generateSite(kind, names, {
      ...values,
      dataPlanes: values['data-planes'],
      tls: !values['no-tls'],
    });
  if (kind === 'renew' && names.length === 0) return generateRenewal(values.out);
  if (kind === 'key' && names.length === 0) return generateKey(values.new, values.out);
  if (kind === 'client') return generateClient(names.join(' '), values.out);
  throw wrong('LAYOUT', 'use hosts, compose or kubernetes');
}
