/**
 * Recognizes values of secrets that also occur in ordinary output, such as `true` or `production`. Workers do
 * not mask these in logs (masking.ts), because that would ruin the logs, and show the value to whoever knows
 * the line. The API's warnings about secrets use the same list (secret-warnings.ts).
 */

const COMMON =
  /^(?:true|false|null|none|undefined|enabled|disabled|auto|default|prod|production|staging|development|test|local|localhost|trace|debug|info|warn|warning|error|https?|json|utf-?8)$/i;

export const isCommonWord = (text: string): boolean => COMMON.test(text);
