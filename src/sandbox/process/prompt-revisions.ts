/**
 * The revisions whose program responded as soon as its port was open, as Go and Node servers do. Their later starts on this worker skip the
 * wait for a response, which would add a tenth to their time.
 */
import type { StartRequest } from '../../ports/sandbox-driver.ts';

/** From the last time that the port was seen closed. A pre-fork server needs longer to import an application. */
const PROMPT_MS = 50;
/** A forgotten revision is checked once more. */
const MAX_REVISIONS = 10_000;

type Request = Pick<StartRequest, 'name' | 'number' | 'generation' | 'artifactDir'>;

export class PromptRevisions {
  readonly #keys = new Set<string>();

  has(request: Request): boolean {
    return this.#keys.has(keyOf(request));
  }

  record(request: Request, responseMs: number): void {
    if (this.#keys.size >= MAX_REVISIONS) this.#keys.clear();
    if (responseMs <= PROMPT_MS) this.#keys.add(keyOf(request));
    else this.#keys.delete(keyOf(request));
  }
}

function keyOf({ name, number, generation, artifactDir }: Request): string {
  return `${name} ${number} ${generation} ${artifactDir}`;
}
