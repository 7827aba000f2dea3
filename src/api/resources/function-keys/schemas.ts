/** The building blocks that the schemas of function keys in this folder share. */
import { z } from 'zod';
import type { EnvVar } from '../../../core/model/function.ts';

export const whole = (min: number, max: number): z.ZodNumber => z.int().min(min).max(max);

/**
 * Returns the schema of a key that users write as a map, such as `env`. A stored revision has it as a list of
 * names and values, sorted by name.
 */
export const map = (names: z.ZodString, values: z.ZodString): z.ZodType<readonly EnvVar[]> =>
  z
    .record(names, values)
    .default({})
    .transform((pairs) =>
      Object.entries(pairs)
        .map(([name, value]) => ({ name, value }))
        .sort((a, b) => (a.name < b.name ? -1 : 1)),
    );

/**
 * A schema for each key of `Part`. An optional key must have no default. A default would add the key to
 * stored functions that lack it, and so change their hashes.
 */
export type Schemas<Part> = {
  readonly [Key in keyof Required<Part>]: undefined extends Part[Key]
    ? z.ZodOptional<z.ZodType<Part[Key]>>
    : z.ZodType<Part[Key]>;
};
