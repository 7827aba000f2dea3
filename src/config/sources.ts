/** The NATS servers from which triggers read. */
import * as z from 'zod';
import { limits } from '../lib/limits.ts';
import type { TlsFiles } from '../tls/files.ts';
import { isLabel } from '../lib/ids.ts';
import { complain, labelField, natsUrlField, orUndefined, pathField } from './common.ts';
import type { ParseContext } from './parse.ts';

/** A NATS server or cluster of the user. */
export interface Source {
  readonly servers: readonly string[];
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly token: string | undefined;
  /** Path of a `.creds` file, with a user's JWT and seed. */
  readonly credentials: string | undefined;
  /** Paths of PEM files. Without `ca`, the system's authorities are trusted. */
  readonly tls: SourceTls | undefined;
}

type SourceTls = { readonly [Key in keyof TlsFiles]: string | undefined } & {
  /** For a server with `handshake_first`, which sends its greeting after the TLS handshake. */
  readonly handshakeFirst?: boolean | undefined;
};

export type Sources = Readonly<Record<string, Source>>;

export function sourcesField(context: ParseContext): z.ZodType<Sources> {
  const text = orUndefined(z.string().min(1).max(4_096));
  const file = orUndefined(pathField(context));
  const source = z
    .strictObject({
      servers: z.array(natsUrlField('user and password')).min(1).max(16),
      user: text,
      password: text,
      token: text,
      credentials: file,
      tls: orUndefined(
        z.strictObject({ ca: file, cert: file, key: file, handshakeFirst: z.boolean().optional() }),
      ),
    })
    .superRefine(({ user, password, token, credentials, tls }, refinement) => {
      if ((user === undefined) !== (password === undefined))
        complain(refinement, [user === undefined ? 'user' : 'password'], 'missing', 'set user and password');
      if ([user, token, credentials].filter((login) => login !== undefined).length > 1)
        complain(refinement, [], 'more than one login', 'set only one of user, token and credentials');
      if ((tls?.cert === undefined) !== (tls?.key === undefined))
        complain(refinement, ['tls'], 'cert and key belong together', 'set both, or neither');
    });
  return z
    .record(labelField as z.ZodType<string, string>, source)
    .refine((sources) => Object.keys(sources).length <= limits.sources, {
      message: `more than ${limits.sources} sources`,
    })
    .default({});
}

/**
 * Parses `NAME=nats://USER:PASSWORD@HOST:PORT`, where a user without a password is a token. Undefined: it is
 * not of that form.
 */
export function parseSourceFlag(text: string): Sources | undefined {
  const [name = '', given = ''] = text.split(/=(.*)/s);
  try {
    const url = new URL(given);
    const server = `${url.protocol}//${url.host}`;
    if (!isLabel(name) || !natsUrlField('').safeParse(server).success) return undefined;
    const [login, password] = [url.username, url.password].map(
      (part) => decodeURIComponent(part) || undefined,
    );
    const [user, token] = password === undefined ? [undefined, login] : [login, undefined];
    if (password !== undefined && user === undefined) return undefined;
    return { [name]: { servers: [server], user, password, token, credentials: undefined, tls: undefined } };
  } catch {
    return undefined;
  }
}
