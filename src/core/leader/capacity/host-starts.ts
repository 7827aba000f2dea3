/** The memory that the starts on one host will take. The reports of its workers do not include it yet. */
export class HostStarts<Start> {
  readonly #sizes = new Map<Start, number>();
  #totalMiB = 0;

  get totalMiB(): number {
    return this.#totalMiB;
  }

  add(start: Start, sizeMiB: number): void {
    this.#sizes.set(start, sizeMiB);
    this.#totalMiB += sizeMiB;
  }

  delete(start: Start): void {
    this.#totalMiB -= this.#sizes.get(start) ?? 0;
    this.#sizes.delete(start);
  }
}
