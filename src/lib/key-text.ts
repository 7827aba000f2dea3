/**
 * The text of one key in a generated reference page, as Markdown with links from docs/reference. A key's
 * schema holds it, in `.meta()`, or in `.describe()` if it has only a description. `npm run docs` rewrites
 * the pages, and a test fails for a key without a description.
 */
export interface KeyText {
  readonly description: string;
  /**
   * The allowed values. Omit it for a number, a boolean or a choice of words: the page takes those from the
   * schema.
   */
  readonly range?: string;
  /** The default, if the schema does not have it. */
  readonly byDefault?: string;
}
