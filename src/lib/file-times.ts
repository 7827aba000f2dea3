/**
 * The artificial modification times of packaged files. Packaging assigns them, and data planes recognize
 * them.
 */

/**
 * Of files whose time does not follow their content. It is in 1980 in every time zone, and ZIP has no earlier
 * dates.
 */
export const FIXED_FILE_TIME_MS: number = Date.UTC(1980, 0, 2);
/** All are earlier than this time in January 2004. */
export const FILE_TIMES_END_MS: number = 2 ** 30 * 1_000;
