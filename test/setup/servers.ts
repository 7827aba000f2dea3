/** Downloads the servers before the system tests, whose processes run without `NODE_EXTRA_CA_CERTS`. */
import { provision } from '../../cluster/provision/provision.ts';

export async function setup(): Promise<void> {
  // A test that needs a missing server reports that itself.
  await Promise.allSettled([
    provision('nats-server', console.log),
    provision('toxiproxy-server', console.log),
  ]);
}
