/** Runs `work` on every item, on at most `inFlight` of them at a time. The first failure is thrown. */
export async function concurrently<T>(
  items: Iterable<T>,
  inFlight: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const left = items[Symbol.iterator]();
  const loop = async (): Promise<void> => {
    for (let next = left.next(); next.done !== true; next = left.next()) await work(next.value);
  };
  await Promise.all(Array.from({ length: inFlight }, loop));
}
