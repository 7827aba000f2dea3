/** The API methods that show and operate the cluster: replicas, workers, sandboxes, events and logs. */
import { reaches, type ApiToken } from '../../core/model/token.ts';
import { BatonError, isBatonError } from '../../lib/errors.ts';
import { replicaId, sandboxId, workerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { ControlPlaneBackend, EventCursor, MemberView, TermView } from './backend.ts';
import { parseEventKind } from './event-kinds.ts';
import type { FunctionService } from './function-service.ts';
import { bytesOf, pageOf } from '../resources/pages.ts';
import { reachedName } from './rights.ts';

export interface ClusterOptions {
  readonly pid: number;
  readonly version: string;
  readonly askReplica: (member: MemberView) => Promise<unknown>;
}

export class ClusterService {
  readonly #backend: ControlPlaneBackend;
  readonly #functions: FunctionService;
  readonly #options: ClusterOptions;

  constructor(backend: ControlPlaneBackend, functions: FunctionService, options: ClusterOptions) {
    this.#backend = backend;
    this.#functions = functions;
    this.#options = options;
  }

  replica(): api.Replica {
    const raft = this.#backend.raft();
    const { self } = this.#backend;
    return {
      id: self.id,
      pid: this.#options.pid,
      role: raft.role,
      term: raft.term,
      appliedIndex: this.#backend.appliedIndex(),
      commitIndex: raft.commit,
      stateHash: this.#backend.stateHash(),
      leader: raft.leader,
      voter: raft.voter,
      grpc: self.grpc,
      http: self.http,
      reachable: raft.reachable,
      version: this.#options.version,
    };
  }

  async #replicas(): Promise<api.Replica[]> {
    return Promise.all(
      this.#backend.members.map(async (member) => {
        if (member.id === this.#backend.self.id) return this.replica();
        try {
          return (await this.#options.askReplica(member)) as api.Replica;
        } catch (error) {
          if (!isBatonError(error)) throw error;
          return {
            id: member.id,
            pid: 0,
            role: 'unreachable',
            term: 0,
            appliedIndex: 0,
            commitIndex: 0,
            stateHash: '',
            leader: '',
            voter: true,
            grpc: member.grpc,
            http: member.http,
            reachable: [],
            version: '',
          };
        }
      }),
    );
  }

  async status(request: api.GetStatusRequest, by: ApiToken): Promise<api.ClusterStatus> {
    const raft = this.#backend.raft();
    const leads = this.#backend.leader().kind === 'self';
    const replicas = await this.#replicas();
    const term = leads ? this.#backend.term() : undefined;
    const { rows, nextPageToken } = pageOf(
      leads ? [...this.#workers(), ...(await this.#functions.scales(by))] : [],
      request,
      (row) => ('id' in row ? `worker.${row.id}` : `function.${row.name}`),
      (row) => ('id' in row ? bytesOf(api.Worker, row) : bytesOf(api.FunctionScale, row)),
    );
    return {
      cluster: this.#backend.cluster,
      leader: raft.leader,
      term: raft.term,
      commitIndex: raft.commit,
      replicas,
      dataPlanes: leads ? this.dataPlanes() : [],
      workers: rows.filter((row) => 'id' in row),
      functions: rows.filter((row) => 'name' in row),
      nextPageToken,
      reconstruction: term === undefined ? undefined : reconstructionOf(term),
    };
  }

  workers(request: api.ListWorkersRequest): api.ListWorkersReply {
    return pageOf(
      this.#workers(),
      request,
      ({ id }) => id,
      (row) => bytesOf(api.Worker, row),
    );
  }

  #workers(): api.Worker[] {
    return this.#backend.workers().map((row) => ({
      id: row.id,
      state: row.state,
      cordoned: row.cordoned,
      draining: row.draining,
      driver: row.driver,
      isolation: row.isolation,
      labels: Object.fromEntries(row.labels.map(({ name, value }) => [name, value])),
      artifacts: row.artifacts,
      sandboxes: row.sandboxes,
      cpuMillis: row.capacity.cpuMillis,
      memoryMib: row.capacity.memoryMiB,
      maxSandboxes: row.capacity.sandboxes,
      allocatedCpuMillis: row.allocated.cpuMillis,
      allocatedMemoryMib: row.allocated.memoryMiB,
      heardMsAgo: Math.round(row.heardMsAgo),
    }));
  }

  sandboxes(request: api.ListSandboxesRequest, by: ApiToken): api.ListSandboxesReply {
    const rows = this.#sandboxes().filter((row) => reaches(by, row.function));
    return pageOf(
      rows,
      request,
      ({ id }) => id,
      (row) => bytesOf(api.Sandbox, row),
    );
  }

  #sandboxes(): api.Sandbox[] {
    return this.#backend.sandboxes().map((row) => ({
      id: row.id,
      function: row.function,
      worker: row.worker,
      pid: row.pid,
      state: row.state,
      address: row.address,
      generation: row.generation,
      revision: row.number,
    }));
  }

  dataPlanes(): api.DataPlane[] {
    return this.#backend.dataPlanes().map((row) => ({
      id: row.id,
      url: row.caller,
      peer: row.peer,
      live: row.live,
      endpointSeq: row.endpointSeq,
      specIndex: row.specIndex,
      inFlight: row.inFlight,
      queued: row.queued,
      heardMsAgo: Math.round(row.heardMsAgo),
    }));
  }

  events(request: api.ListEventsRequest, by: ApiToken): api.ListEventsReply {
    const { rows, cursor, missed } = this.#backend.events({
      after: { term: request.afterTerm, seq: request.after },
      kinds: request.kinds.map(parseEventKind),
      function: request.function === '' ? '' : reachedName(by, request.function, 'function'),
      // The first page decides where the latest begin.
      limit: (request.pageToken ?? '') === '' ? request.limit : undefined,
      prefix: by.prefix,
    });
    const page = pageOf(rows, request, keyOfEvent, (row) => bytesOf(api.Event, row));
    return { ...page, term: cursor.term, seq: cursor.seq, missed };
  }

  async cordon({ worker, on }: api.SetCordonRequest, by: ApiToken): Promise<api.SetCordonReply> {
    await this.#backend.cordon(workerId(worker), on);
    this.#backend.addEvent('cordon', worker, on ? 'cordoned' : 'uncordoned', by);
    return { worker, cordoned: on };
  }

  async drain({ worker }: api.DrainWorkerRequest, by: ApiToken): Promise<api.Drain> {
    const drain = await this.#backend.drain(workerId(worker));
    this.#backend.addEvent('cordon', worker, 'cordoned, to be drained', by);
    return shownTo(by, drain);
  }

  drainOf({ worker }: api.GetDrainRequest, by: ApiToken): api.Drain {
    return shownTo(by, this.#backend.drainOf(workerId(worker)));
  }

  async transfer({ to }: api.TransferLeadershipRequest, by: ApiToken): Promise<api.TransferLeadershipReply> {
    const reply = await this.#backend.transferLeadership(to === '' ? '' : replicaId(to, 'to'));
    if (reply.leader === this.#backend.self.id)
      this.#backend.addEvent('transferred', reply.leader, 'asked to lead', by);
    return reply;
  }

  async logs(request: api.GetLogsRequest, by: ApiToken): Promise<api.GetLogsReply> {
    if (request.function === '' && request.sandbox === '') {
      throw new BatonError('invalid-argument', 'function: missing', {
        fields: { path: 'function' },
        hint: 'name a function or a sandbox',
      });
    }
    const page = await this.#backend.logs({
      function: request.function === '' ? '' : reachedName(by, request.function, 'function'),
      sandbox: request.sandbox === '' ? '' : sandboxId(request.sandbox),
      cursors: request.cursors.map(({ worker, after }) => ({ worker: workerId(worker), after })),
      limit: Math.min(request.limit === 0 ? limits.logPageLines : request.limit, limits.logPageLines),
      prefix: by.prefix,
    });
    return {
      rows: page.rows.map(({ wallMs, worker, sandbox, stream, text }) => ({
        wallMs,
        worker,
        sandbox,
        stream,
        text,
      })),
      cursors: page.cursors.map(({ worker, after }) => ({ worker, after })),
      dropped: page.dropped,
      more: page.more,
    };
  }
}

/** The reasons for waiting name functions. */
function shownTo(by: ApiToken, drain: api.Drain): api.Drain {
  return by.prefix === '' ? drain : { ...drain, waiting: [] };
}

function keyOfEvent({ term, seq }: EventCursor): string {
  return [term, seq].map((number) => `${number}`.padStart(16, '0')).join('.');
}

function reconstructionOf(term: TermView): api.Reconstruction {
  const { phase, knownWorkers, reportedWorkers, ageMs, firstWorkerMs, allReportedMs, reconciledMs } = term;
  return {
    phase,
    knownWorkers,
    reportedWorkers,
    ageMs,
    firstWorkerMs,
    allReportedMs,
    reconciledMs,
    cause: term.cause,
    electionMs: term.electionMs,
  };
}
