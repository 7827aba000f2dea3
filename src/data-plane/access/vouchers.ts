/** Reads the vouchers of workers and replicas (wire/voucher.ts). Each signature is verified once. */
import { RecentMap } from '../../core/access/recent-map.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import { readVoucher, type Voucher } from '../../wire/voucher.ts';
import { throttledWarning, type Warning } from '../warnings.ts';

export class Vouchers {
  readonly #clock: Clock;
  readonly #logExpired: Warning;
  #publicKey: string | undefined;
  #verified = new RecentMap<string, Voucher>(limits.rememberedTokens);

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logExpired = throttledWarning(
      clock,
      logger,
      'a voucher has expired; check the clocks of the hosts',
    );
  }

  /** @param publicKey undefined: no leader has sent one */
  read(text: string, publicKey: string | undefined): Voucher | undefined {
    if (publicKey !== this.#publicKey) this.#verified = new RecentMap(limits.rememberedTokens);
    this.#publicKey = publicKey;
    if (publicKey === undefined) return undefined;
    let voucher = this.#verified.get(text);
    if (voucher === undefined) {
      voucher = readVoucher(text, publicKey);
      if (voucher === undefined) return undefined;
      this.#verified.set(text, voucher);
    }
    if (voucher.expiresMs > this.#clock.wall()) return voucher;
    this.#logExpired({ caller: voucher.caller });
    return undefined;
  }
}
