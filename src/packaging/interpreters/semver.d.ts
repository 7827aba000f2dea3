/** The functions of npm's range parser that are used here. The package has no types. */
declare module 'semver' {
  const semver: {
    /** @returns null unless it is an exact version */
    valid(version: string): string | null;
    validRange(range: string): string | null;
    intersects(one: string, other: string): boolean;
    satisfies(version: string, range: string, options?: { includePrerelease: boolean }): boolean;
    subset(inner: string, outer: string): boolean;
    maxSatisfying(versions: readonly string[], range: string): string | null;
  };
  export default semver;
}
