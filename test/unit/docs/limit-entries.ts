/** The text of docs/reference/limits.md. The record is keyed by `limits`, so a limit without an entry does not compile. */
import type { limits } from '../../../src/lib/limits.ts';

export const SECTIONS = [
  'Functions and deployments',
  'Requests',
  'Access',
  'Asynchronous calls',
  'Sandboxes',
  'Images',
  'Logs and events',
  'Cluster and API',
  'Internal',
] as const;

type Section = (typeof SECTIONS)[number];
/** `setting` is a key that changes the limit. */
type LimitEntry = readonly [section: Section, limit: string, beyond: string, setting?: string];

const [FUNCTIONS, REQUESTS, ACCESS, CALLS, SANDBOXES, IMAGES, LOGS, CLUSTER, INTERNAL] = SECTIONS;

const error = (code: string): string => `Rejected with \`${code}\`.`;
const INVALID = error('invalid-argument');
const TOO_LARGE = error('too-large');
const NO_CAPACITY = error('no-capacity');
const OLDEST_DROPPED = 'The oldest are dropped.';
const NEXT_TICK = 'The rest wait for the next tick.';
const CLOSED = 'New connections are closed.';

export const LIMIT_ENTRIES: Readonly<Record<keyof typeof limits, LimitEntry>> = {
  functions: [FUNCTIONS, 'Functions per cluster', NO_CAPACITY],
  tags: [FUNCTIONS, 'Tags per function', NO_CAPACITY],
  canarySteps: [FUNCTIONS, 'Steps of a canary', INVALID],
  canaryStepMs: [FUNCTIONS, 'Longest `--step` of a canary', INVALID],
  canaryRequests: [
    FUNCTIONS,
    'Fewest requests of each revision for a verdict on a canary',
    'With fewer, the step continues.',
  ],
  settingsBytes: [FUNCTIONS, 'Settings of one function, such as its routes, as JSON', INVALID],
  routesPerFunction: [FUNCTIONS, 'Routes of one function', INVALID],
  hostRoutes: [FUNCTIONS, 'Routes in a cluster', NO_CAPACITY],
  routePathChars: [FUNCTIONS, 'Path of a route', INVALID],
  routeChanges: [FUNCTIONS, 'Revisions or tags in one traffic change', INVALID],
  artifactBytes: [FUNCTIONS, 'Artifact size, compressed', TOO_LARGE],
  smallArtifactBytes: [
    FUNCTIONS,
    'Artifact size, compressed, for replicas and workers of version 0.1.0',
    'Only upgraded workers run it, once all replicas are upgraded.',
  ],
  unpackedBytes: [FUNCTIONS, 'Artifact size, unpacked', TOO_LARGE],
  unpackedFiles: [FUNCTIONS, 'Files, directories and links in an artifact', TOO_LARGE],
  unnamedBytes: [
    FUNCTIONS,
    'A file or directory that is packaged because the code might read it',
    'It is left out, and `baton deploy` names it.',
  ],
  unusedArtifactMs: [
    FUNCTIONS,
    'Retention of an artifact that no revision uses',
    'It is deleted; upload it again.',
  ],
  envVars: [FUNCTIONS, 'Environment variables per function', INVALID],
  envBytes: [FUNCTIONS, 'Size of all variables; each character of a value counts as 3 bytes', INVALID],
  secrets: [FUNCTIONS, 'Secrets per function', TOO_LARGE],
  secretBytes: [FUNCTIONS, 'Value of one secret', TOO_LARGE],
  secretsBytes: [FUNCTIONS, 'Values of all secrets of a function', TOO_LARGE],
  secretKeyChars: [FUNCTIONS, 'Name of a secret', INVALID],
  secretsStallMs: [
    FUNCTIONS,
    'Wait for the next sandbox with new secrets, plus `startTimeoutMs`',
    'The command fails with `timeout`; the rollout continues.',
  ],
  maskedBytes: [LOGS, 'Shortest secret that is masked', 'A shorter value appears in the output.'],
  dataKeys: [CLUSTER, 'Data keys for secrets; each rotation and each restore adds one', NO_CAPACITY],
  commandWords: [FUNCTIONS, 'Words in `command`', INVALID],
  commandWordChars: [FUNCTIONS, 'Length of one word in `command`', INVALID],
  commandLineBytes: [FUNCTIONS, 'Size of `command`; each character counts as 3 bytes', INVALID],
  pathChars: [FUNCTIONS, 'Length of the `entry` and `ready` paths', INVALID],
  originChars: [FUNCTIONS, "Length of a deployment's `origin`", INVALID],
  labels: [FUNCTIONS, "Labels in a function's `selector`, or on a worker", INVALID],

  requestHeaderBytes: [
    REQUESTS,
    'Size of the request line and headers; also applies to responses',
    '431 `headers-too-large`, or 502 `bad-response` for a response.',
  ],
  requestHeaderCount: [
    REQUESTS,
    'Headers per request or response',
    '431 `headers-too-large`, or 502 `bad-response` for a response.',
  ],
  requestHeaderMs: [REQUESTS, 'Time to send the request headers', '408 `request-timeout`.'],
  chunkLineBytes: [REQUESTS, 'Size of a chunk size line, with its extensions', '413 `too-large`.'],
  queuePerFunction: [REQUESTS, 'Queued requests per revision and data plane', '503 `queue-full`.'],
  requestsPerSandbox: [
    REQUESTS,
    'Concurrent requests from one data plane to one sandbox',
    'Further requests are queued.',
    'function key `concurrency`',
  ],
  crashRetries: [
    REQUESTS,
    'Automatic retries of an idempotent request after its sandbox crashed',
    '502 `sandbox-crashed`.',
  ],
  callerConnections: [REQUESTS, 'Connections per data plane listener', CLOSED],
  pipelinedRequests: [
    REQUESTS,
    'Pipelined requests per HTTP/1.1 connection',
    'The data plane pauses reading from the connection.',
  ],
  streamsPerConnection: [
    REQUESTS,
    'Concurrent streams per HTTP/2 connection',
    'The client must wait or open another connection.',
  ],
  http2WindowBytes: [REQUESTS, 'HTTP/2 receive window of a stream or a connection', 'The sender waits.'],
  http2BufferBytes: [
    REQUESTS,
    'Memory for HTTP/2 windows, per listener and for responses from sandboxes',
    'Windows shrink, down to 64 KiB.',
  ],
  bufferedBodiesBytes: [
    REQUESTS,
    'Memory of a data plane for `bufferBodyMiB`',
    '503 `overloaded` for a body above 64 KiB.',
  ],
  bufferedRevisionBytes: [
    REQUESTS,
    'Share of one revision in that memory',
    '503 `overloaded` for a body above 64 KiB.',
  ],
  affinityWaiters: [
    REQUESTS,
    'Requests of a revision that wait for the sandbox of their cookie',
    'Further requests move to a free sandbox.',
  ],
  sandboxCheckMs: [
    SANDBOXES,
    'Time to respond to the check after a `function-timeout`; up to 20 s with a longer `timeoutMs`',
    'The sandbox is replaced.',
  ],
  timeoutsInARow: [
    SANDBOXES,
    'Timeouts of a sandbox without a response in between',
    'The sandbox is replaced.',
  ],
  apiWindowBytes: [CLUSTER, 'HTTP/2 receive window of an upload or a backup over gRPC', 'The sender waits.'],
  webSocketMessageBytes: [
    REQUESTS,
    'Size of a WebSocket message to a JavaScript handler',
    'The socket is closed with code 1009.',
  ],
  callBodyBytes: [
    CALLS,
    'Request body; also the result',
    'A request gets 413 `too-large`. A result is truncated and marked.',
  ],
  callBacklog: [
    CALLS,
    'Waiting and running calls, per function and per cluster',
    '503 `backlog-full`.',
    '`async.maxBacklog`, `leader.maxBacklog`',
  ],
  maxCallBacklog: [CALLS, 'Highest value of these two settings', INVALID],
  callDelayMs: [CALLS, '`X-Baton-Delay`', '400 `bad-request`.'],
  deadLetterMs: [CALLS, 'Age of a dead letter', 'It is deleted.'],
  callChain: [
    CALLS,
    'Calls in a chain of `onSuccess` and `onFailure`',
    'The next is not made; the event `call-skipped` names it.',
  ],
  callWaitMs: [CALLS, '`?wait=` of a status request', '400 `bad-request`.'],
  callWaiters: [CALLS, 'Status requests that wait at one data plane', '503 `queue-full`.'],
  triggersPerFunction: [CALLS, 'Triggers of one function', INVALID],
  everyMs: [CALLS, '`every` of a schedule', INVALID],
  tickGraceMs: [CALLS, 'Delay of a tick', 'It counts as missed.'],
  missedTicksMs: [CALLS, 'Age of the ticks that `missed: all` runs', 'Older ones are dropped.'],
  ticksAtOnce: [CALLS, 'Ticks that the leader enqueues at once', 'The rest wait.'],
  sources: [CALLS, 'Sources of a cluster', 'The replica does not start.'],
  sourceMessages: [CALLS, 'Unacknowledged messages of one trigger', 'The rest stay in the stream.'],
  sourceHeaders: [CALLS, 'Headers of a message', 'The function does not receive the rest.'],
  sourceHeaderBytes: [CALLS, 'Size of the headers of a message', 'The function does not receive the rest.'],
  callRows: [CALLS, 'Calls in one listing', INVALID],
  callsPerDataPlane: [CALLS, 'Calls that one data plane runs at once', 'The rest wait.'],
  heldCallsBytes: [CALLS, 'Bodies of the calls that one data plane runs', 'The rest wait.'],
  heldFunctionCallsBytes: [CALLS, 'Bodies of the running calls of one function', 'The rest wait.'],
  callRecordBytes: [
    CALLS,
    'Size of a stored record',
    'The limits on bodies and results keep records smaller.',
  ],
  lookupsPerSecond: [
    REQUESTS,
    'Lookups of unknown function names per second and data plane',
    'Further lookups wait.',
  ],
  lookupsInFlight: [
    REQUESTS,
    'Unknown function names being looked up at once, per data plane',
    '503 `queue-full`.',
  ],

  keys: [ACCESS, 'Keys of callers per cluster', NO_CAPACITY],
  corsEntries: [ACCESS, 'Entries in each list of `cors`', INVALID],
  rateBuckets: [
    ACCESS,
    'Keys and client addresses whose rate one data plane tracks',
    'Those unused for longest start again with a full bucket.',
  ],
  rateUsageMs: [
    ACCESS,
    'Interval at which a data plane shares its usage of rate limits',
    'Until then, the other data planes do not count it.',
  ],
  rateUsageRows: [
    ACCESS,
    'Buckets whose usage a data plane shares per interval',
    'The least used are counted only by this data plane.',
  ],
  rateSubjectChars: [
    ACCESS,
    'Part of a caller’s identity by which a rate limit counts',
    'Callers that differ only later share a limit.',
  ],
  jwtChars: [ACCESS, 'Length of a JWT', '401 `invalid-credential`.'],
  jwtVerifications: [ACCESS, 'JWTs of one issuer that a data plane verifies at a time', '503 `overloaded`.'],
  rememberedTokens: [
    ACCESS,
    'Verified JWTs that a data plane caches; separately, vouchers',
    'Those unused for longest are verified again.',
  ],
  keySets: [ACCESS, 'Key sets of JWT issuers per data plane', 'Those unused for longest are fetched again.'],
  keySetBytes: [ACCESS, 'Size of a key set', 'The last key set stays in use.'],
  keySetFetchMs: [ACCESS, 'Time to fetch a key set', 'The last key set stays in use.'],
  keySetAgeMs: [ACCESS, 'Age of a key set', 'The next request fetches it again.'],
  keySetPauseMs: [
    ACCESS,
    'Time between fetches of a key set, after three at once',
    'A token with an unknown key gets 401 without a fetch.',
  ],
  voucherMs: [ACCESS, 'Lifetime of a voucher for internal functions', 'Its holder counts as an outsider.'],

  sandboxesPerWorker: [
    SANDBOXES,
    'Sandboxes per worker, at most',
    'Sandboxes are placed on other workers, or wait for capacity.',
    'worker key `capacity.sandboxes` sets the actual number',
  ],
  jailProcesses: [SANDBOXES, 'Processes and threads per jail', 'Creating another fails with `EAGAIN`.'],
  jailOpenFiles: [
    SANDBOXES,
    'Open files per process in a jail',
    'Opening another fails with `EMFILE`.',
    "the worker's own `ulimit -n`, if lower",
  ],
  jailEtcFileBytes: [SANDBOXES, "A public file of the host's `/etc`", 'Jails do not have it.'],
  jailWritableMiB: [
    SANDBOXES,
    'Files written in a jail, including `/tmp`, unless `scratchMiB` or a higher `memoryLimitMiB` is set',
    'Writes fail with `ENOSPC`.',
  ],
  pauseIdleMs: [
    SANDBOXES,
    'Time for the last connections to close before a pause',
    'The sandbox stops instead.',
  ],
  resumeMs: [
    SANDBOXES,
    'Time for a resumed sandbox to become ready, unless `startTimeoutMs` is shorter',
    'It is killed, and a new one starts.',
  ],
  evictionGraceMs: [SANDBOXES, 'Shutdown of a paused sandbox', 'It is killed.'],
  pauseReserveMiB: [
    SANDBOXES,
    'Memory that paused sandboxes leave available, or a tenth of the total if that is more',
    'Paused sandboxes are evicted.',
  ],
  startBackoffMs: [
    SANDBOXES,
    'Longest backoff after failed starts',
    'The leader keeps retrying at this interval.',
  ],
  workerTlsConnections: [SANDBOXES, "Connections to a worker's TLS listener", CLOSED],
  relayConnections: [
    SANDBOXES,
    "Connections from a worker's functions to `BATON_URL`, of which one function may have half; separately, relayed ones to DNS servers, and those to ::1",
    CLOSED,
  ],
  relayedPerSandbox: [
    SANDBOXES,
    'DNS queries that a worker relays for one sandbox at a time; separately, connections to ::1',
    'Queries are dropped, and connections are reset.',
  ],
  dnsPacketsPerSecond: [
    SANDBOXES,
    "Packets per second from one sandbox to its worker's DNS relay",
    'Packets are dropped.',
  ],
  hostPorts: [
    SANDBOXES,
    "Ports listed in a worker's `hostPorts`; open host ports with a listener on IPv6",
    'The list is rejected. Higher ports are reached only if they also listen on IPv4.',
  ],
  hostNetworks: [SANDBOXES, "Ranges in a worker's `hostNetworks`", INVALID],
  refusalHints: [
    LOGS,
    'Hints about refused connections in the log of one sandbox',
    'Further refusals are not logged.',
  ],
  recordedRefusals: [
    LOGS,
    'Distinct refused connections that one worker records in a minute',
    'Further refusals get no hint.',
  ],

  imageBytes: [
    IMAGES,
    'Size of an image deployed from a file, with compressed layers',
    `${TOO_LARGE} Use a registry instead.`,
  ],
  imageNameChars: [IMAGES, 'Length of an image name, without tag and digest', INVALID],
  imageDeploymentMs: [
    IMAGES,
    'Duration of an image deployment, including the pull',
    'The call fails with `timeout`.',
  ],
  imageStallMs: [IMAGES, 'Time without progress during a pull', 'The pull and the start fail.'],
  imagePulls: [IMAGES, 'Concurrent pulls per worker', 'Further pulls wait.'],
  unpackedImagesBytes: [
    IMAGES,
    'Unpacked images per worker',
    'Unused images are removed, least recently used first.',
  ],
  diskReserveBytes: [
    IMAGES,
    "Free space that pulls leave on a worker's disk",
    'The pull fails. Unused images are removed once less than twice this is free.',
  ],

  revisionSeries: [
    LOGS,
    'Revisions with Prometheus series of their own, per process',
    'The rest are summed as `function="(other)"`.',
  ],
  seriesIdleMs: [LOGS, 'Lifetime of a revision’s series after its last request', 'They are removed.'],
  reportedRevisions: [
    INTERNAL,
    'Revisions with request counts in one report',
    'The rest wait for the next report.',
  ],
  reportedBuckets: [INTERNAL, 'Latency buckets in one report', 'The rest wait for the next report.'],
  metricsSlotMs: [LOGS, 'Resolution of the history in `/v1/metrics`', 'Requests within it are summed.'],
  metricsSlots: [LOGS, 'Points of the history in `/v1/metrics`', OLDEST_DROPPED],
  metricsWindowMs: [
    LOGS,
    'Window of the rates and percentiles in `baton top`',
    'Older requests count only in the totals.',
  ],
  metricsRows: [LOGS, 'Functions in one page of `/v1/metrics`', 'The rest are on the next page.'],
  requestRecords: [LOGS, 'Request records per data plane, in each of five classes', OLDEST_DROPPED],
  sampledBurst: [
    LOGS,
    'Ordinary requests of a function that a data plane records in a burst',
    'Only a sample is recorded.',
  ],
  sampledPerSecond: [
    LOGS,
    'Ordinary requests of a function that it records per second after that',
    'The others are not recorded.',
  ],
  recordTextChars: [
    LOGS,
    'Length of the path and of the message in a request record',
    'The text is shortened.',
  ],
  requestStages: [LOGS, 'Stages in a request record', 'The first attempts become one stage, `retries`.'],
  requestPageRows: [LOGS, 'Request records in one response', 'Only the latest are returned.'],
  loggedFailuresBurst: [
    LOGS,
    'Failed requests that a data plane logs in a burst, and as many refused ones',
    'The next line counts the others.',
  ],
  loggedFailuresPerSecond: [
    LOGS,
    'Failed requests that it logs per second after that',
    'The next line counts the others.',
  ],
  logLineBytes: [LOGS, 'Length of a log line', 'The line is split.'],
  logBytesPerSandbox: [LOGS, 'Log output kept per sandbox', 'The oldest lines are dropped.'],
  exitedSandboxLogs: [LOGS, 'Exited sandboxes per worker whose logs are kept', OLDEST_DROPPED],
  logFileBytes: [
    LOGS,
    "Size of a worker's file of sandbox output",
    'The file is rotated; one older file is kept.',
  ],
  logPageLines: [LOGS, 'Log lines per API response', 'Request the next page with the returned cursors.'],
  exitLogLines: [
    LOGS,
    'Lines of output in the report of a failed sandbox',
    'Only the last lines are included.',
  ],
  exitLogBytes: [LOGS, 'Size of the output collected for that report', 'Only the last lines are included.'],
  events: [LOGS, '[Events](events.md) kept per replica', OLDEST_DROPPED],
  eventChars: [LOGS, 'Length of an event message', 'The message is truncated.'],

  tokens: [CLUSTER, 'API tokens per cluster', NO_CAPACITY],
  requestIds: [
    CLUSTER,
    'Request ids remembered for safe retries',
    'An older id is rejected with `request-expired`.',
  ],
  notedUploads: [
    CLUSTER,
    'Uploads by tokens with a prefix that the leader remembers',
    'The oldest are forgotten; upload the artifact again.',
  ],
  apiBodyBytes: [CLUSTER, 'JSON body of an HTTP API request', TOO_LARGE],
  apiRequestMs: [CLUSTER, 'Time to send an HTTP API request, or the next part of an upload', 'HTTP 408.'],
  apiMessageBytes: [CLUSTER, 'Size of a gRPC API request message', 'gRPC `RESOURCE_EXHAUSTED`.'],
  pageBytes: [CLUSTER, 'Size of one page of a list', 'The rest is on the next page.'],
  raftProposals: [CLUSTER, 'Changes waiting to be committed', error('unavailable')],
  drainMoves: [CLUSTER, 'Sandboxes being moved off draining workers at once', 'Further moves wait.'],
  drainReasons: [CLUSTER, 'Reasons listed for a blocked drain', 'Further reasons are omitted.'],
  tableViewRows: [
    CLUSTER,
    "Endpoints in a data plane's `/tables` response",
    'Further endpoints are omitted.',
  ],
  fleet: [
    CLUSTER,
    'Simulated workers per process, at most',
    'The configuration is rejected.',
    'worker key `fleet` sets the actual number',
  ],
  workers: [CLUSTER, 'Workers per cluster that message sizes are tested for', 'Not enforced.'],

  messageBytes: [
    INTERNAL,
    'Size of a NATS message',
    "Larger data is sent in chunks. NATS's `max_payload` must not be lower.",
  ],
  chunkBytes: [INTERNAL, 'Size of one chunk of a snapshot or table', 'The rest goes into the next chunk.'],
  commandBytes: [INTERNAL, 'Size of one Raft log entry', 'The limits on functions keep entries smaller.'],
  raftAppendBytes: [INTERNAL, 'Size of one Raft append', 'The rest goes into the next append.'],
  raftInflightAppends: [INTERNAL, 'Unacknowledged appends per follower', 'Further entries are batched.'],
  commandWindow: [INTERNAL, 'Unacknowledged commands per worker', 'Further commands wait in the backlog.'],
  commandBacklog: [
    INTERNAL,
    'Commands in the backlog of one worker',
    'The leader starts no more sandboxes there until it shrinks.',
  ],
  startsPerTick: [INTERNAL, 'Sandbox starts per leader tick', NEXT_TICK],
  decisionsPerTick: [INTERNAL, 'Scaling decisions per leader tick', NEXT_TICK],
  loadsPerTick: [INTERNAL, 'Loads of one report that the leader processes at once', NEXT_TICK],
  commandsPerTick: [
    INTERNAL,
    'Drain commands, or repeated commands, that the leader sends at once',
    NEXT_TICK,
  ],
  deadSandboxes: [INTERNAL, 'Sandboxes of dead workers withdrawn per leader tick, approximately', NEXT_TICK],
  workerProbes: [INTERNAL, 'Workers probed at once', 'Further probes wait.'],
  artifactsPerWorker: [
    INTERNAL,
    'Unpacked artifacts that a worker keeps and reports',
    'The least recently used are removed.',
  ],
  connectionsPerAddress: [
    INTERNAL,
    'Connections from a data plane to one sandbox or peer',
    'Further requests wait for a connection.',
  ],
  windowBuckets: [INTERNAL, "Buckets in the autoscaler's window", 'A longer window uses wider buckets.'],
  delaySteps: [INTERNAL, 'Samples kept for `scaleDownDelayMs`', 'A longer delay uses coarser samples.'],
};
