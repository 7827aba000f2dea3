import { expect, it } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { CertificateIndex } from '../../../src/core/model/cluster/certificate-index.ts';
import { CertificateCopy } from '../../../src/data-plane/https/certificate-copy.ts';
import { LeaderLink } from '../../../src/data-plane/leader/leader-link.ts';
import { clusterId, dataPlaneId } from '../../../src/lib/ids.ts';
import type { PublicFront } from '../../../src/ports/public-front.ts';
import { encodeCertificatePage } from '../../../src/wire/https-codec.ts';
import { subjects } from '../../../src/wire/subjects.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

it('gets its certificates from a leader that needs three seconds for each reply', async () => {
  const clock = new ManualClock();
  const broker = new MemoryBroker(clock, quiet);
  const names = subjects(clusterId('c'));
  const leader = broker.connect('replica-r1');
  const page = encodeCertificatePage({ added: [], removed: [], digest: 7, thumbprint: 'account' });
  leader.subscribe(names.leadInbox(1), ({ reply }) => clock.after(3_000, () => leader.publish(reply, page)));
  const link = new LeaderLink(broker.connect('data-plane-dp-1'), clock, names, dataPlaneId('dp-1'), 1_000);
  link.see({ epoch: 1, term: 1 });
  const front = {
    certificates: new CertificateIndex(),
    opener: { sealingKey: new Uint8Array(32) },
    file: { save: () => Promise.resolve() },
  };
  const copy = new CertificateCopy(front as unknown as PublicFront, link, clock, quiet);
  while (copy.thumbprint === '' && clock.nowMs < 10_000) {
    copy.onDigest(7);
    expect(copy.firstPull).toBe('missing');
    clock.settle();
    clock.advance(100);
    await Promise.resolve();
  }
  expect(copy.thumbprint).toBe('account');
  copy.onDigest(8);
  expect(copy.firstPull, 'a later certificate does not make it unready').toBe('done');
});
