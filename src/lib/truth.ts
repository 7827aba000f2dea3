/** The YAML reader keeps scalars as text. Any other value is returned as it is. */
export const truthOf = (value: unknown): unknown =>
  typeof value === 'string' && /^(true|false)$/i.test(value.trim())
    ? value.trim().toLowerCase() === 'true'
    : value;
