/** Finds the comments that exceed the code's width. Prettier wraps code, but leaves comments as they are. */
import { parseSync } from 'oxc-parser';

/** Returns the numbers of the lines that have a comment, and more than `width` characters. */
export function wideComments(path: string, text: string, width: number): number[] {
  const wide: { number: number; start: number; end: number }[] = [];
  let start = 0;
  for (const [at, line] of text.split('\n').entries()) {
    const end = start + line.length;
    if (line.length > width && Array.from(line).length > width) wide.push({ number: at + 1, start, end });
    start = end + 1;
  }
  if (wide.length === 0) return [];
  const { comments } = parseSync(path, text);
  return wide
    .filter((line) => comments.some((comment) => comment.start < line.end && line.start < comment.end))
    .map(({ number }) => number);
}
