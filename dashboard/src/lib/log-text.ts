/** The text of log lines as a terminal shows it. */

/**
 * A terminal's colours, cursor movements and links. The search in src/core/requests/call-logs.ts skips the
 * same.
 */
// oxlint-disable-next-line no-control-regex
const ESCAPES = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|\([0-~])/g;

export const plainText = (text: string): string => text.replace(ESCAPES, '');
