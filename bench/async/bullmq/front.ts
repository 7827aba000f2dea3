/**
 * One process with BullMQ's worker, and an HTTP front with the paths of baton's queue. The worker sends each
 * job to the function, and keeps the result. Arguments: the folder with BullMQ, the port of Redis, and that
 * of the function. It prints its own port.
 */
import { setMaxListeners, type EventEmitter } from 'node:events';
import { createServer, request, type IncomingMessage } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { asyncPolicy } from '../../../src/core/model/call.ts';

/** The used part of BullMQ, whose own types are not installed. */
interface Job {
  readonly id: string;
  readonly data: string;
  waitUntilFinished(events: Connected): Promise<string>;
}

interface Connected extends EventEmitter {
  waitUntilReady(): Promise<unknown>;
}

interface JobQueue extends Connected {
  add(name: string, data: string): Promise<Job>;
  getJob(id: string): Promise<Job>;
  getJobCountByTypes(...types: string[]): Promise<number>;
  pause(): Promise<void>;
  resume(): Promise<void>;
}

interface Library {
  readonly Queue: new (name: string, options: object) => JobQueue;
  readonly QueueEvents: new (name: string, options: object) => Connected;
  readonly Worker: new (name: string, run: (job: Job) => Promise<string>, options: object) => Connected;
}

const NAME = 'work';
const [folder = '', redisPort, functionPort] = process.argv.slice(2);
const { Queue, QueueEvents, Worker } = createRequire(join(folder, 'package.json'))('bullmq') as Library;
const connection = { host: '127.0.0.1', port: Number(redisPort) };
const queue = new Queue(NAME, { connection });
const worker = new Worker(NAME, run, { connection, concurrency: asyncPolicy().concurrency });
const events = new QueueEvents(NAME, { connection });

function run({ data }: Job): Promise<string> {
  return new Promise((resolve, reject) => {
    const target = { host: '127.0.0.1', port: functionPort, method: 'POST' };
    request(target, (response) => resolve(text(response)))
      .on('error', reject)
      .end(data);
  });
}

async function bodyFor(incoming: IncomingMessage): Promise<unknown> {
  const [, first, , id = ''] = (incoming.url ?? '').split('/');
  if (first === 'async-function') return { id: (await queue.add(NAME, await text(incoming))).id };
  if (first === '.baton') return (await queue.getJob(id)).waitUntilFinished(events);
  if (first === 'pause' || first === 'resume') return queue[first]().then(() => 0);
  return queue.getJobCountByTypes(...(first === 'failed' ? ['failed'] : ['waiting', 'active']));
}

// Each waiting caller adds a listener.
setMaxListeners(0, queue);
await Promise.all([queue, worker, events].map((part) => part.waitUntilReady()));
const server = createServer((incoming, response) => {
  const respond = (status: number, body: string): void => {
    response.statusCode = status;
    response.end(body);
  };
  bodyFor(incoming).then(
    (body) => respond(incoming.method === 'POST' ? 202 : 200, JSON.stringify(body)),
    (error: unknown) => respond(500, String(error)),
  );
});
// The callers' connections rest while the other systems are measured.
server.keepAliveTimeout = 0;
server.listen(0, '127.0.0.1', () => process.stdout.write(`${(server.address() as AddressInfo).port}\n`));
