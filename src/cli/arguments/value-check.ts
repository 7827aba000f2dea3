/**
 * The one check of the values of variables and secrets. It refuses a text that is certainly not the value
 * that its author meant. Nothing is expanded instead, because that would copy secrets into plain variables.
 *
 * The callers choose the values that a function gets, and leave out secrets that are files, which may have
 * any content. Errors show no value, because it may be a secret.
 */
import { BatonError } from '../../lib/errors.ts';
import { keysText } from '../../lib/wording.ts';
import { INNER_QUOTE, type Assignment } from '../files/env-file.ts';
import { isOnlyPlaceholder } from '../warnings/placeholders.ts';

type Value = Pick<Assignment, 'name' | 'value'>;

/** The place of a value, which decides the rules for it. */
type Form =
  /** A key of a project file or of wrangler's file. Neither has a way to mark a template as literal. */
  | { readonly kind: 'key' }
  /** A single secret from standard input or `--from-file`, which is often the output of another tool. */
  | { readonly kind: 'input' }
  /** A line of a file of variables. `defined` has the names that another tool would expand in it. */
  | { readonly kind: 'line'; readonly defined: ReadonlySet<string> };

/** The texts of an error that depend on the place of the values. */
interface Wording<One> {
  /** The error's field `path`. */
  readonly path: string;
  readonly prefix: string;
  /** Names the wrong values in the message. By default, it lists their names. */
  readonly subject?: (names: readonly string[]) => string;
  /** Must include a way to pass the literal text. */
  readonly hint: (wrong: readonly One[]) => string;
}

/** The faults, each with its text for one value and for several. */
const FAULTS = {
  placeholder: ['is only a placeholder', 'are only placeholders'],
  reference: ['refers to another variable', 'refer to other variables'],
  nothing: ['is a text that tools print for a missing or hidden value', 'are such texts'],
} as const;
type Fault = keyof typeof FAULTS;

/** `${NAME…}` or `$NAME`. Group 1 is the name. */
const REFERENCE = /\$\{?([A-Za-z_]\w*)/g;
/** A password's hash from crypt, bcrypt, Argon2 or Django. Its salt may begin like a variable's name. */
const HASH =
  /(?:\$(?:\d[a-z]?|y|apr1|argon2[di]{1,2}|scrypt|pbkdf2[\w-]{0,8})|pbkdf2_sha\d{1,3})\$[\w$./+=,-]{20,}/g;
/** The output of jq, JavaScript and Python for a missing value, and the mask of CI systems. */
const NOTHING = /^(?:null|undefined|None|\*{3})$/;

function faultOf(value: string, form: Form): Fault | undefined {
  if (isOnlyPlaceholder(value)) return 'placeholder';
  switch (form.kind) {
    case 'key':
      return undefined;
    case 'input':
      return NOTHING.test(value.trim()) ? 'nothing' : undefined;
    case 'line': {
      const references = value.replaceAll(HASH, '').matchAll(REFERENCE);
      return references.some(([, name = '']) => form.defined.has(name)) ? 'reference' : undefined;
    }
  }
}

/**
 * Refuses wrong values, and names all of them.
 * @throws BatonError `invalid-argument`
 */
export function demandValues<One extends Value>(
  values: readonly One[],
  form: Form,
  { path, prefix, subject = keysText, hint }: Wording<One>,
): void {
  const wrong = values.flatMap((one) => {
    const fault = faultOf(one.value, form);
    return fault === undefined ? [] : { one, fault };
  });
  if (wrong.length === 0) return;
  const byFault = Map.groupBy(wrong, ({ fault }) => fault);
  const parts = [...byFault].map(
    ([fault, all]) => `${subject(all.map(({ one }) => one.name))} ${FAULTS[fault][all.length === 1 ? 0 : 1]}`,
  );
  const reason = byFault.has('nothing') ? '' : ', which baton does not expand';
  throw new BatonError('invalid-argument', `${prefix}${parts.join(', and ')}${reason}`, {
    fields: { path },
    hint: hint(wrong.map(({ one }) => one)),
  });
}

/** Shows how a file of variables holds these values as literal texts, with the first as the example. */
export function literalLine(values: readonly Value[]): string {
  const hasQuote = values.some(({ value }) => value.includes("'"));
  return `${values[0]?.name}='TEXT'${hasQuote ? ` (with ${INNER_QUOTE} for each ' in it)` : ''}`;
}

/**
 * Checks lines of files of variables. A value in single quotes is literal, and passes.
 * @param defined the names in those files, and the function's variables and secrets
 * @throws BatonError `invalid-argument` about the first file with wrong values
 */
export function demandLines(lines: readonly Assignment[], defined: ReadonlySet<string>): void {
  const hint = (wrong: readonly Value[]): string =>
    `write the value itself there; for the literal text, use single quotes, as ${literalLine(wrong)}`;
  const open = lines.filter(({ isLiteral }) => !isLiteral);
  for (const [source, own] of Map.groupBy(open, (line) => line.source))
    demandValues(own, { kind: 'line', defined }, { path: 'env', prefix: `${source}: `, hint });
}
