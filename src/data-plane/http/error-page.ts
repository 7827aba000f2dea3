/**
 * Renders an error of the platform as an HTML page, for a person whose browser navigates to a function.
 * observed-request.ts sends it in place of the JSON body. The page loads nothing else.
 */
import type { HeaderList } from '../../ports/http-front.ts';
import { ATTEMPT_HEADER, headerOf } from './headers.ts';

interface ShownError {
  readonly status: number;
  readonly reason: string | undefined;
  readonly message: string;
  readonly callId: string;
}

type Summary = readonly [title: string, advice: string];

const SUMMARIES: Readonly<Record<number, Summary>> = {
  401: ['Sign-in required', 'This page is not public.'],
  403: ['Access denied', 'This site does not allow the request.'],
  404: ['Page not found', 'Check the address.'],
  413: ['The upload is too large', 'Go back, and send less data.'],
  429: ['Too many requests', 'Wait a moment, and try again.'],
  503: ['This site is unavailable', 'Wait a moment, and try again.'],
};
const CLIENT_ERROR: Summary = ['The request was refused', 'Go back, and check your input.'];
const SERVER_ERROR: Summary = [
  'This site did not respond',
  'If you sent a form, check whether it took effect before you try again.',
];

const STYLE =
  'body{font:1rem/1.5 system-ui,sans-serif;max-width:36rem;margin:15vh auto;padding:0 1.5rem;overflow-wrap:anywhere}' +
  'footer{margin-top:2rem;border-top:1px solid #8886;font-size:.875rem;opacity:.75}code{user-select:all}';

const encoder = new TextEncoder();

/**
 * Whether `Sec-Fetch-Dest` marks the request as a browser's navigation to a page. An asynchronous call that
 * runs from the queue has the headers of the browser that submitted it. It does not count, because its
 * response is stored and not shown.
 */
export function wantsPage(request: HeaderList): boolean {
  return (
    headerOf(request, 'sec-fetch-dest') === 'document' && headerOf(request, ATTEMPT_HEADER) === undefined
  );
}

export function pageHeaders(headers: HeaderList): HeaderList {
  const others = headers.filter(([name]) => name !== 'content-type' && name !== 'content-length');
  return [['content-type', 'text/html; charset=utf-8'], ...others];
}

export function errorPage({ status, reason = '', message, callId }: ShownError): Uint8Array {
  const [title, advice] = SUMMARIES[status] ?? (status < 500 ? CLIENT_ERROR : SERVER_ERROR);
  return encoder.encode(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<title>${status} ${title}</title>
<style>${STYLE}</style>
<h1>${title}</h1>
<p>${advice}</p>
<footer>
<p>${status} ${escaped(reason)}: ${escaped(message)}</p>
<p>Call id: <code>${escaped(callId)}</code></p>
</footer>
</html>
`);
}

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
