/**
 * Finds the few rules that may match a text, among thousands. Each rule names the plain texts that all its
 * matches contain, and is filed under the one that the fewest rules share. Case is ignored.
 */

export class RuleIndex<Rule> {
  readonly #rules: readonly Rule[];
  /** The positions of the rules, by the text under which they are filed. */
  readonly #positions = new Map<string, number[]>();
  /**
   * Those texts in order, without the empty one. A range of them with a common start serves as a trie's node.
   */
  readonly #texts: readonly string[];

  constructor(rules: readonly Rule[], textsOf: (rule: Rule) => readonly string[]) {
    this.#rules = rules;
    const ofRules = rules.map((rule) => textsOf(rule).flatMap((text) => folded(text) || []));
    const counts = new Map<string, number>();
    for (const text of ofRules.flat()) counts.set(text, (counts.get(text) ?? 0) + 1);
    const byRarity = (one: string, other: string): number =>
      (counts.get(one) ?? 0) - (counts.get(other) ?? 0) || other.length - one.length;
    for (const [position, texts] of ofRules.entries()) {
      // Every path has a slash.
      const [text = ''] = texts.filter((one) => one !== '/').sort(byRarity);
      if (this.#positions.get(text)?.push(position) === undefined) this.#positions.set(text, [position]);
    }
    this.#texts = [...this.#positions.keys()].filter((text) => text !== '').sort();
  }

  /** In their order. They include each rule whose texts are all in one of the subjects. */
  candidates(subjects: readonly string[]): readonly Rule[] {
    const found = new Set(['']);
    if (this.#texts.length > 0)
      for (const subject of subjects.map(folded))
        for (let start = 0; start < subject.length; start++) this.#addTextsAt(subject, start, found);
    return [...found]
      .flatMap((text) => this.#positions.get(text) ?? [])
      .sort((one, other) => one - other)
      .map((position) => this.#rules[position] as Rule);
  }

  #addTextsAt(subject: string, start: number, found: Set<string>): void {
    let low = 0;
    let high = this.#texts.length;
    for (let depth = 0; low < high && start + depth < subject.length; depth++) {
      const code = subject.charCodeAt(start + depth);
      low = this.#firstFrom(code, depth, low, high);
      if (low === high || this.#texts[low]?.charCodeAt(depth) !== code) return;
      high = this.#firstFrom(code + 1, depth, low, high);
      if (this.#texts[low]?.length === depth + 1) found.add(this.#texts[low++] as string);
    }
  }

  /** The first text of a range whose character at `depth` is at least `code`. */
  #firstFrom(code: number, depth: number, from: number, to: number): number {
    let low = from;
    for (let high = to; low < high;) {
      const middle = (low + high) >>> 1;
      if ((this.#texts[middle] as string).charCodeAt(depth) < code) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Regular expressions also ignore case by upper case. Lower case depends on the next letter in Greek. */
const folded = (text: string): string => text.toUpperCase();
