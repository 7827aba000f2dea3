/**
 * The revisions whose later starts on this worker skip the check of first-response.ts. A `prompt` program
 * responded as soon as its port was open, as Go and Node servers do, and the check would add a tenth to its
 * start. A `fragile` one stopped serving when it had read the check.
 */
import type { StartRequest } from '../../../ports/sandbox-driver.ts';

/**
 * From the last time that the port was seen closed. A pre-fork server needs longer to import an application.
 */
const PROMPT_MS = 50;
/** A forgotten revision is checked once more. */
const MAX_REVISIONS = 10_000;

/** `suspect`: it has exited once right after it had passed the check, and is still checked. */
type Kind = 'prompt' | 'fragile' | 'suspect';
type Request = Pick<StartRequest, 'name' | 'number' | 'generation' | 'artifactDir'>;

export class CheckHistory {
  readonly #kinds = new Map<string, Kind>();

  of(request: Request): Kind | undefined {
    return this.#kinds.get(keyOf(request));
  }

  responded(request: Request, responseMs: number): void {
    if (responseMs <= PROMPT_MS) this.set(request, 'prompt');
    else this.#kinds.delete(keyOf(request));
  }

  set(request: Request, kind: Kind): void {
    if (this.#kinds.size >= MAX_REVISIONS) this.#kinds.clear();
    this.#kinds.set(keyOf(request), kind);
  }
}

function keyOf({ name, number, generation, artifactDir }: Request): string {
  return `${name} ${number} ${generation} ${artifactDir}`;
}
