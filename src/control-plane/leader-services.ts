/** All work that only the leader does. Each term gets new services: they start and see commands in this order, and stop in reverse. */
import { AccessEvents } from './access/events.ts';
import type { Artifacts } from './artifacts/artifacts.ts';
import type { Backups } from './backups.ts';
import { LeaderCalls } from './calls/leader-calls.ts';
import { PreviewExpiry } from './functions/previews.ts';
import { RouteSettler } from './functions/settler.ts';
import type { Hosts } from './hosts/hosts.ts';
import { CertificateFeed } from './https/feed.ts';
import { CertificateOrders } from './https/orders.ts';
import { Inbox } from './leader/inbox.ts';
import type { Leadership } from './leader/leadership.ts';
import { Publisher } from './leader/publisher.ts';
import type { LeaderService } from './leader/service.ts';
import { ReplicaChanges } from './membership/replica-changes.ts';
import { ProcessNames } from './monitoring/process-names.ts';
import type { Replica } from './replica.ts';
import { SecretDelivery } from './secrets/delivery.ts';
import { TriggerHost } from './triggers/host.ts';
import { Triggers } from './triggers/triggers.ts';
import { Alerts } from './upkeep/alerts.ts';
import { UpkeepEdits } from './upkeep/edits.ts';
import { ScheduledBackups } from './upkeep/scheduled-backups.ts';

/** The parts of the control plane that outlive a term. */
interface Parts {
  readonly replica: Replica;
  readonly artifacts: Artifacts;
  readonly hosts: Hosts;
  readonly backups: Backups;
}

export function leaderServices(
  term: Leadership,
  { replica, artifacts, hosts, backups }: Parts,
): LeaderService[] {
  const secrets = new SecretDelivery(term);
  const publisher = new Publisher(term, secrets);
  const calls = new LeaderCalls(term);
  const certificates = new CertificateFeed(term);
  const edits = new UpkeepEdits(term, replica);
  return [
    // Before the publisher: a deployment that makes staged secrets live must start its sandboxes with them.
    secrets,
    // Before the publisher, whose first beacon asks every process for a report.
    new Inbox(term, publisher, calls, certificates),
    publisher,
    new RouteSettler(term),
    calls,
    new Triggers(new TriggerHost(term, calls), term.ports.sources),
    new AccessEvents(term),
    new PreviewExpiry(term),
    new ProcessNames(term),
    certificates,
    new CertificateOrders(term),
    new ReplicaChanges(term, replica, artifacts),
    hosts.newDriver(term),
    new Alerts(term, edits),
    new ScheduledBackups({ term, edits, backups }),
  ].filter((service) => service !== undefined);
}
