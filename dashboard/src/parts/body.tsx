import type { VNode } from 'preact';
import { Notice } from './states.tsx';

interface BodyProps {
  readonly of?: 'Request' | 'Response';
  readonly headers: Readonly<Record<string, string>>;
  /** With each repetition of a name. */
  readonly rawHeaders?: string | undefined;
  readonly body: string;
  readonly encoding: string;
  readonly truncated: boolean;
}

/** A request or a response, always as text. */
export function Body({ headers, rawHeaders, body, encoding, truncated, of = 'Response' }: BodyProps): VNode {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  return (
    <div class="body">
      {truncated && <Notice tone="warn">This is only the beginning of the body.</Notice>}
      {encoding === 'base64' && <Notice tone="warn">The body is binary, and shown in base64.</Notice>}
      <pre tabIndex={0} aria-label={`${of} body`}>
        {body || <span class="muted">Empty body</span>}
      </pre>
      <details>
        <summary>{of} headers</summary>
        <pre>{rawHeaders ?? lines.join('\n')}</pre>
      </details>
    </div>
  );
}
