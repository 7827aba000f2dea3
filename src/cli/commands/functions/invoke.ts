/** `baton invoke` calls a function through a data plane. */
import { existsSync, readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import type { Dispatcher } from 'undici';
import { BatonError, explain } from '../../../lib/errors.ts';
import { functionName } from '../../../lib/ids.ts';
import { VOUCHER_HEADER } from '../../../lib/voucher-header.ts';
import type { Context } from '../../context.ts';
import { collect, usage } from '../../arguments/flags.ts';
import { readInput } from '../../files/input.ts';
import {
  baseUrls,
  dataPlaneCheck,
  firstAnswer,
  notingFailures,
  type BaseFlags,
} from '../../connection/invoke-urls.ts';
import type { UserCommand } from '../../user-command.ts';

interface InvokeFlags extends BaseFlags {
  readonly method?: string;
  readonly data?: readonly string[];
  readonly dataBinary?: readonly string[];
  readonly header?: readonly string[];
  readonly include?: boolean;
  readonly async?: boolean;
  readonly delay?: string;
}

export function addInvokeCommand(program: UserCommand): void {
  program
    .command('invoke')
    .description('call a function through a data plane')
    .argument('<name>', 'NAME; or NAME--TAG or NAME--REVISION to call one revision')
    .argument('[path]', 'request path and query string', '/')
    .option('-X, --method <method>', 'HTTP method (default: GET, or POST with --data or --async)')
    .option(
      '-d, --data <text>',
      'request body; @FILE reads a file, @- standard input; repeated values are joined with &',
      collect,
    )
    .option('--data-binary <text>', 'same as --data', collect)
    .option('-H, --header <name:value>', 'request header; "NAME;" sends an empty value; repeatable', collect)
    .option('--async', 'queue the call and print its ID, instead of waiting for the response')
    .option('--delay <time>', 'with --async: run it after a duration such as 10m, or at a date')
    .option('--data-plane <id>', 'send the request through this data plane')
    .option(
      '--url <url>',
      'base URL of a data plane, instead of those that the cluster lists (default: BATON_INVOKE_URL)',
    )
    .option('-i, --include', 'print the response status and headers')
    .addHelpText(
      'after',
      `
With the request header x-baton-timing, the response has the duration of each stage in Server-Timing, in milliseconds. The entries add up to the time until the response headers, and the function's own are kept.

Examples:
  baton invoke hello '/orders?page=2'
  baton invoke hello /orders -d @order.json -H 'content-type: application/json'
  baton invoke hello -i -H x-baton-timing:1
`,
    )
    .runs(invoke);
}

/**
 * As for curl, `NAME;` is a header without a value, and `NAME:` none.
 * @returns name and value, as undici takes them
 */
function headerOf(text: string): readonly string[] {
  const [, name, separator, value = ''] = /^\s*([\w!#$%&'*+.^`|~-]+)\s*([:;])(.*)$/s.exec(text) ?? [];
  if (name === undefined || (separator === ';' && value !== ''))
    throw usage(
      '-H',
      `${JSON.stringify(text)} is not NAME:VALUE`,
      'write NAME:VALUE, or "NAME;" for an empty value',
    );
  if (/[^\t -~\u0080-\u00ff]/.test(value))
    throw usage(
      '-H',
      `${name} contains characters that are not allowed in a header`,
      'send them in the body',
    );
  return separator === ':' && value.trim() === '' ? [] : [name, value.trim()];
}

/** Undefined: no body. */
async function bodyOf(parts: readonly string[]): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  for (const part of parts) {
    if (chunks.length > 0) chunks.push(Buffer.from('&'));
    chunks.push(part.startsWith('@') ? await readInput(part.slice(1)) : Buffer.from(part));
  }
  return chunks.length === 0 ? undefined : Buffer.concat(chunks);
}

async function voucherOf(context: Context): Promise<string | undefined> {
  try {
    return (await context.call('createVoucher', {})).voucher;
  } catch (error) {
    context.progress(`internal functions cannot be called: ${explain(error)}`);
    return undefined;
  }
}

function delayHeader({ async: isAsync, delay }: InvokeFlags): readonly string[] {
  if (delay === undefined) return [];
  if (isAsync !== true) throw usage('--delay', 'only an asynchronous call can be delayed', 'add --async');
  if (/^[!-~][ -~]*$/.test(delay)) return ['x-baton-delay', delay];
  throw usage(
    '--delay',
    `${JSON.stringify(delay)} is not a duration or a date`,
    'write 10m or 2030-01-31T08:00:00Z',
  );
}

/** The response to a submit is always the data plane's own JSON, unless a proxy has sent it. */
function printAccepted(context: Context, status: number, text: string): void {
  const { id, message } = (text.startsWith('{') ? JSON.parse(text) : {}) as { id?: string; message?: string };
  if (status === 202 && id !== undefined) return context.value({ id }, () => `${id}\n`);
  if (message?.startsWith('X-Baton-Delay: ') === true)
    throw usage('--delay', 'not accepted', message.slice(message.indexOf(' ') + 1));
  throw new BatonError('unavailable', `the call was not accepted: ${status} ${message ?? ''}`.trimEnd());
}

/**
 * The option `ca` replaces these, including the file of NODE_EXTRA_CA_CERTS
 * (https://nodejs.org/api/cli.html#node_extra_ca_certsfile).
 */
export function defaultAuthorities(): readonly string[] {
  const extra = process.env['NODE_EXTRA_CA_CERTS'] ?? '';
  return existsSync(extra) ? [...rootCertificates, readFileSync(extra, 'utf8')] : rootCertificates;
}

async function invoke(context: Context, name: string, path: string, flags: InvokeFlags): Promise<void> {
  const headers = [...delayHeader(flags), ...(flags.header ?? []).flatMap(headerOf)];
  const bases = await baseUrls(context, flags);
  const isAsync = flags.async === true;
  const body = await bodyOf([...(flags.data ?? []), ...(flags.dataBinary ?? [])]);
  const target = `/${isAsync ? 'async-' : ''}function/${functionName(name)}${path.startsWith('/') || path.startsWith('?') ? path : `/${path}`}`;
  const method = (flags.method ?? (body === undefined && !isAsync ? 'GET' : 'POST')).toUpperCase() as 'GET';
  const { request, Agent, buildConnector } = await import('undici');
  // Data planes may show callers a public certificate.
  const ca = context.identity()?.authorities;
  const connect = buildConnector({
    // HTTP/2 forbids some headers that --header may set, and --include prints an HTTP/1.1 response.
    allowH2: false,
    ...(ca !== undefined && {
      ca: [ca, ...defaultAuthorities()],
      checkServerIdentity: dataPlaneCheck(ca, bases),
    }),
  });
  const dispatcher = new Agent({ connect: notingFailures(connect) });
  const send = (own: readonly string[]): Promise<Dispatcher.ResponseData> =>
    firstAnswer(bases.urls, (base) =>
      request(`${base}${target}`, {
        dispatcher,
        method,
        headers: [...own, ...headers],
        body: body ?? null,
        headersTimeout: 0,
        bodyTimeout: 0,
      }),
    );
  let response = await send([]);
  // The function may be internal. Other calls need neither the API nor a token.
  const voucher = response.headers['x-baton-error'] === 'unknown-function' && (await voucherOf(context));
  if (typeof voucher === 'string') {
    await response.body.dump();
    response = await send([VOUCHER_HEADER, voucher]);
  }
  if (flags.include === true) {
    context.terminal.out(`HTTP/1.1 ${response.statusCode}\n`);
    for (const [header, value = ''] of Object.entries(response.headers))
      for (const one of [value].flat()) context.terminal.out(`${header}: ${one}\n`);
    context.terminal.out('\n');
  }
  if (isAsync) return printAccepted(context, response.statusCode, await response.body.text());
  for await (const chunk of response.body) context.terminal.out(chunk as Buffer);
  if (response.statusCode >= 400) {
    const reason = response.headers['x-baton-error'];
    const who =
      reason === undefined ? `function ${name} returned` : `the platform returned ${String(reason)}:`;
    throw new BatonError('unavailable', `${who} ${response.statusCode}`);
  }
}
