/** The size of the data plane's reports to the leader, while it has the endpoints of a whole fleet. */
import { readFileSync } from 'node:fs';
import { connect } from 'nats';
import { systemClock } from '../../src/os/clock.ts';
import type { NatsClient } from '../../src/config/common.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { median } from '../lib/figures.ts';
import type { Fleet } from './fleet.ts';

export interface ReportFigures {
  /** The median, while one function of a hundred sandboxes gets a few requests. All others are idle. */
  readonly reportBytes: number;
}

const REQUESTS = 30;
const EVERY_MS = 100;

export async function measureReports({ cluster }: Fleet): Promise<ReportFigures> {
  // Only replicas may read reports.
  const path = cluster.configPath((await cluster.untilLeader()).id);
  const { servers, user, password } = (JSON.parse(readFileSync(path, 'utf8')) as { nats: NatsClient }).nats;
  const connection = await connect({ servers: [...servers], user, pass: password });
  const sizes: number[] = [];
  try {
    connection.subscribe(`baton.${cluster.config.cluster}.lead.*.report.*`, {
      callback: (_error, { data }) => void sizes.push(data.length),
    });
    for (let n = 0; n < REQUESTS; n++) {
      await new Promise((resolve) => cluster.caller.get(0, '/function/warm-0', resolve));
      await sleep(systemClock, EVERY_MS);
    }
  } finally {
    await connection.close();
  }
  return { reportBytes: median(sizes) };
}
