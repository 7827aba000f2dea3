/**
 * The text of each error code, from the doc comment at its definition. A code without a complete comment
 * throws.
 */
import { ERROR_CODES } from '../../../src/api/errors.ts';
import { ANSWERS } from '../../../src/data-plane/http/answers.ts';
import type { ErrorCode } from '../../../src/lib/errors.ts';
import { REFUSALS } from '../../../src/proxy/common/h1-head.ts';
import { NO_DATA_PLANE } from '../../../src/sandbox/process/call-relay.ts';
import { docCommentsOf } from './doc-comments.ts';

export interface ErrorText<Code extends string = string> {
  readonly code: Code;
  readonly meaning: string;
  readonly retry: string;
  readonly remedy: string;
}

function textsOf<Code extends string>(codes: readonly Code[], files: readonly string[]): ErrorText<Code>[] {
  const comments = files.flatMap(docCommentsOf);
  return [...new Set(codes)].sort().map((code) => {
    const comment = comments.find(({ definition }) => definition.includes(`'${code}'`));
    const { retry, remedy, ...others } = comment?.tags ?? {};
    if (!comment?.text || !retry || !remedy || Object.keys(others).length > 0)
      throw new Error(`${code} needs a doc comment with its meaning, @retry and @remedy in ${files[0]}`);
    return { code, meaning: comment.text, retry, remedy };
  });
}

export const apiErrors = (): readonly ErrorText<ErrorCode>[] => textsOf(ERROR_CODES, ['src/lib/errors.ts']);

export const invocationErrors = (): readonly ErrorText[] =>
  textsOf(
    [...Object.keys(ANSWERS), ...[...Object.values(REFUSALS), NO_DATA_PLANE].map(({ reason }) => reason)],
    ['src/data-plane/http/answers.ts', 'src/proxy/common/h1-head.ts', 'src/sandbox/process/call-relay.ts'],
  );
