/**
 * Checks vouchers for gate.ts. A voucher is a signed header with which a worker or a replica proves that a
 * request comes from a function, or from the holder of an API token (wire/voucher.ts). A verified voucher is
 * remembered, so that its signature is not checked again. Its expiry and its signer are checked each time.
 */
import { RecentMap } from '../../core/access/recent-map.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import { readVoucher, type Voucher } from '../../wire/voucher.ts';
import type { DataPlanePorts } from '../config.ts';
import { throttledWarning, type Warning } from '../invocation/warnings.ts';

export class Vouchers {
  readonly #clock: Clock;
  /**
   * The keys of the processes that may sign a voucher (`tls.peers`). Without the list, the signer is not
   * checked.
   */
  readonly #peers: DataPlanePorts['peers'];
  readonly #logExpired: Warning;
  readonly #logUnlisted: Warning;
  #publicKey: string | undefined;
  #verified = new RecentMap<string, Voucher>(limits.rememberedTokens);

  constructor(clock: Clock, logger: Logger, peers: DataPlanePorts['peers']) {
    this.#clock = clock;
    this.#peers = peers;
    this.#logUnlisted = throttledWarning(
      clock,
      logger,
      'refused a voucher that no key in tls.peers has signed',
    );
    this.#logExpired = throttledWarning(
      clock,
      logger,
      'a voucher has expired; check the clocks of the hosts',
    );
  }

  /**
   * Returns the voucher if it is valid.
   * @param publicKey the key that verifies vouchers. It is undefined until a leader has sent one, and no
   * voucher is valid then.
   */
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
    const { caller, signer = '', expiresMs } = voucher;
    if (this.#peers?.has(signer) === false) this.#logUnlisted({ caller });
    else if (expiresMs <= this.#clock.wall()) this.#logExpired({ caller });
    else return voucher;
    return undefined;
  }
}
