/**
 * Carries a voucher (wire/voucher.ts) to a data plane. Like every `x-baton-` header, it never reaches a
 * function.
 */
export const VOUCHER_HEADER = 'x-baton-voucher';
