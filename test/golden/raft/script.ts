/**
 * Parses and replays a script, in the format of the datadriven tests of etcd-io/raft. Empty lines separate
 * its paragraphs. A paragraph has only comments, or commands followed by a line `----` and their expected
 * output.
 */
const RULE = '----';

interface Exchange {
  /** The line number of the first command, counted from 1. */
  readonly line: number;
  readonly comments: readonly string[];
  readonly commands: readonly string[];
}

/** @throws Error naming the line when a paragraph of commands has no `----` */
function parse(text: string): Exchange[] {
  const exchanges: Exchange[] = [];
  let line = 1;
  for (const paragraph of text.trimEnd().split('\n\n')) {
    const lines = paragraph.split('\n');
    const comments = lines.filter((each) => each.startsWith('#'));
    const rule = lines.indexOf(RULE);
    const isComment = comments.length === lines.length;
    if (rule < 0 && !isComment) throw new Error(`line ${line}: commands without ${RULE}`);
    const commands = lines.slice(comments.length, isComment ? undefined : rule);
    exchanges.push({ line: line + comments.length, comments, commands });
    line += lines.length + 1;
  }
  return exchanges;
}

/**
 * Carries out the commands of a script.
 * @param run runs one command, and returns its output
 * @returns the script with the actual output in place of the expected one
 * @throws Error naming the line; `cause` is the command's error
 */
export function replay(text: string, run: (command: string) => readonly string[]): string {
  const paragraphs = parse(text).map(({ line, comments, commands }) => {
    if (commands.length === 0) return comments;
    const said = commands.flatMap((command, i) => {
      try {
        return run(command);
      } catch (cause) {
        const why = cause instanceof Error ? cause.message : String(cause);
        throw new Error(`line ${line + i}: ${command}: ${why}`, { cause });
      }
    });
    return [...comments, ...commands, RULE, ...(said.length === 0 ? ['silence'] : said)];
  });
  return `${paragraphs.map((lines) => lines.join('\n')).join('\n\n')}\n`;
}
