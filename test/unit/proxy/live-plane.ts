/** Data planes behind real sockets that know a few functions, each with one sandbox. */
import { SocketFront, type FrontOptions } from '../../../src/proxy/server/front.ts';
import { SocketUpstream, type UpstreamOptions } from '../../../src/proxy/client/upstream.ts';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { ZlibDeflater } from '../../../src/adapters/system/deflater.ts';
import { systemRandom } from '../../../src/adapters/system/random.ts';
import type { SandboxAddress } from '../../../src/core/model/sandbox.ts';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import { DATA_PLANE_DEFAULTS } from '../../../src/data-plane/config.ts';
import { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { clusterId, dataPlaneId, replicaId, revisionId } from '../../../src/lib/ids.ts';
import {
  encodeBeacon,
  encodeEndpointSnapshot,
  encodeSpecSnapshot,
} from '../../../src/wire/broadcast-codec.ts';
import { decodePull, encodePullReply } from '../../../src/wire/data-plane-codec.ts';
import { kindOf, subjects } from '../../../src/wire/subjects.ts';
import type { Identity } from '../../../src/tls/identity.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { endpoint, owner, routed, SELF, type RecordOptions } from '../dispatch/fixtures.ts';
import { quiet } from '../system/quiet-logger.ts';

const CLUSTER = clusterId('c');
const FENCE = { epoch: 1, term: 1 };
const LOCAL = { host: '127.0.0.1', port: 0 };
const LONG_MS = 5_000;
/** Id of the first function, and of its revision. */
const FIRST = 7;
const SPEC_INDEX = 100;

interface LiveFunction extends RecordOptions {
  readonly name: string;
  readonly sandbox: SandboxAddress;
  readonly settings?: FunctionSettings;
  /** Further sandboxes. With `revisions`, each sandbox belongs to the next of those. */
  readonly others?: readonly SandboxAddress[];
  /** How many requests its sandbox takes at a time; 0 is no limit. */
  readonly concurrency: number;
}

interface LiveOptions {
  readonly drainGraceMs?: number;
  /** The data plane that owns the functions with a limit; otherwise this one does. */
  readonly peer?: string | undefined;
  readonly front?: Partial<FrontOptions>;
  readonly upstream?: Partial<UpstreamOptions>;
}

interface Live {
  readonly plane: DataPlane;
  readonly front: SocketFront;
  readonly upstream: SocketUpstream;
  /** Of the data plane. */
}

/**
 * It knows one function, `ant`, with one sandbox at the given address; or with another data plane, at `peer`,
 * that owns it.
 */
export async function livePlane(
  sandbox: SandboxAddress,
  peer?: string,
  front: Partial<FrontOptions> = {},
  identity?: Identity,
  takesSockets = false,
): Promise<DataPlane> {
  const ant = { name: 'ant', sandbox, concurrency: peer === undefined ? 0 : 1 };
  return (await liveParts([ant], { peer, front, upstream: { identity, takesSockets } })).plane;
}

export async function liveParts(
  known: readonly LiveFunction[],
  {
    peer,
    front,
    upstream: upstreamOptions,
    drainGraceMs = DATA_PLANE_DEFAULTS.drainGraceMs,
  }: LiveOptions = {},
): Promise<Live> {
  const names = subjects(CLUSTER);
  const broker = new MemoryBroker(systemClock, quiet);
  const leader = broker.connect('replica-r1');
  leader.subscribe(names.leadInbox(FENCE.term), ({ subject, payload, reply }) => {
    if (kindOf(subject) !== 'pull') return;
    const { stream, chunk } = decodePull(payload);
    const functions = known.map(({ settings, ...options }, i) => ({
      ...routed({ ...options, uid: FIRST + i }),
      ...(settings && { settings }),
    }));
    const owners = known.flatMap(({ concurrency, revisions }, i) => {
      const other = peer === undefined ? SELF : { ...owner('dp-2'), peer };
      const owned = concurrency === 0 ? [] : (revisions ?? [FIRST + i]);
      return owned.map((id) => ({ revision: revisionId(id), owner: { peer: '', ...other } }));
    });
    const endpoints = known.flatMap(({ sandbox, others = [], revisions }, i) =>
      [sandbox, ...others].map((address, k) =>
        endpoint(`s-${FIRST + i}${k === 0 ? '' : `-${k}`}`, {
          revision: revisions?.[k] ?? FIRST + i,
          address,
        }),
      ),
    );
    const bytes =
      stream === 'specs'
        ? encodeSpecSnapshot({ fence: FENCE, specIndex: SPEC_INDEX, functions })
        : encodeEndpointSnapshot({
            fence: FENCE,
            seq: 1,
            complete: true,
            endpoints,
            owners,
            withdrawn: [],
          });
    leader.publish(
      reply,
      encodePullReply({ fence: FENCE, bound: 1, chunk, chunks: 1, bytes, heard: SELF.incarnation }),
    );
  });
  const callers = new SocketFront({ lastCallMs: 0, ...front });
  const upstream = new SocketUpstream(upstreamOptions);
  const identity = upstreamOptions?.identity as Identity | undefined;
  const plane = new DataPlane(
    {
      ...DATA_PLANE_DEFAULTS,
      cluster: CLUSTER,
      id: dataPlaneId('dp-1'),
      caller: LOCAL,
      peer: LOCAL,
      drainGraceMs,
      peerToken: 't',
      peerScheme: identity === undefined ? 'tcp' : 'tls',
    },
    {
      // Its incarnation is the one that owns the sandboxes.
      clock: { ...systemClock, wall: () => SELF.incarnation.ms },
      random: { ...systemRandom(), uint32: () => SELF.incarnation.nonce },
      bus: broker.connect('data-plane-dp-1'),
      front: callers,
      peerFront: new SocketFront({ lastCallMs: 0, ...front, identity }),
      upstream,
      // Without a time limit, a busy machine changes no result.
      deflater: new ZlibDeflater({ after: () => ({ cancel: () => undefined }) }),
      tableFile: {
        load: () => Promise.resolve(undefined),
        save: () => Promise.resolve(),
        remove: () => Promise.resolve(),
      },
      logger: quiet,
    },
  );
  await plane.start();
  const at = { endpointSeq: 1, specIndex: SPEC_INDEX, complete: true };
  leader.publish(names.beacon(replicaId('r1')), encodeBeacon({ ...EMPTY_BEACON, fence: FENCE, ...at }));
  await eventually('the tables', LONG_MS, () => plane.isReady);
  return { plane, front: callers, upstream };
}
