/**
 * Creates the parts of a data plane's access control, and connects them to its ports and tables. parts.ts
 * calls it once. The main part is the gate (gate.ts), which admits or rejects each request. The others check
 * JWTs, apply rate limits, and check vouchers: signed headers which prove that a request comes from a
 * function.
 */
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import type { JwtPort } from '../../ports/jwt.ts';
import { encodeRateUsage } from '../../wire/data-plane-codec.ts';
import type { DataPlaneConfig, DataPlanePorts } from '../config.ts';
import type { LeaderLink } from '../leader/leader-link.ts';
import type { FaultSource } from '../monitoring/condition.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';
import { Gate } from './gate.ts';
import { JwtCheck } from './jwt-check.ts';
import { KeySets } from './key-sets.ts';
import { RateLimits } from './rate-limits.ts';
import { ResourceMetadata } from './resource-metadata.ts';
import { Vouchers } from './vouchers.ts';

export interface Access extends FaultSource {
  readonly gate: Gate;
  /** The cached public keys of JWT issuers. */
  readonly keySets: KeySets;
  readonly rateLimits: RateLimits;
}

/** Stands in for a missing JWT port, so that no token is accepted. */
const NO_ISSUERS: JwtPort = {
  fetchKeySet: () => Promise.reject(new Error('this data plane has no JWT port')),
  verify: () => Promise.resolve({ kind: 'unknown-key' }),
};

export function assembleAccess(
  config: DataPlaneConfig,
  { clock, logger, jwt = NO_ISSUERS, keySetFile, peers }: DataPlanePorts,
  { specs, link, metrics }: { specs: SpecReplica; link: LeaderLink; metrics: DataPlaneMetrics },
): Access {
  const { id, isTrustedProxy } = config;
  const keySets = new KeySets({
    clock,
    logger,
    jwt,
    file: keySetFile,
    onFetch: (result) => metrics.keySetFetches.inc(result),
  });
  const rateLimits = new RateLimits({
    self: id,
    clock,
    isTrustedProxy,
    limitOf: (uid) => specs.get(uid)?.settings?.rateLimit,
    send: (usage) => link.tell('report', encodeRateUsage(usage)),
  });
  const vouchers = new Vouchers(clock, logger, peers);
  const gate = new Gate({
    specs,
    vouchers,
    jwt: new JwtCheck(clock, jwt, keySets),
    resourceMetadata: new ResourceMetadata(config, specs, metrics),
    rateLimits,
    metrics,
  });
  return { gate, keySets, rateLimits, faults: () => keySets.faults(specs.issuerUsers) };
}
