/**
 * Codecs for tasks: their descriptions, their input and output, and their commands in the replicated state.
 */
import type { ClaimTask, OpenRelease, RequestId } from '../core/model/metadata.ts';
import { TASK_KINDS, type Task, type TaskReply, type TaskRequest } from '../core/model/task.ts';
import { functionName, functionUid, sandboxId, workerId } from '../lib/ids.ts';
import * as bus from './gen/baton/v1/bus.ts';
import type * as common from './gen/baton/v1/common.ts';
import type * as metadata from './gen/baton/v1/metadata.ts';
import { resourcesFrom } from './spec-codec.ts';
import { fieldsOf, oneOf, pack, unpack } from './wire-error.ts';

const kindFrom = oneOf('kind', TASK_KINDS);

export function taskTo(task: Task): common.Task {
  const { cpuMillis, memoryMiB } = task.resources;
  return { ...task, resources: { cpuMillis, memoryMib: memoryMiB } };
}

export function taskFrom(message: common.Task): Task {
  const { request, ...task } = fieldsOf(message);
  const { terminal, ...origin } = request === undefined ? { terminal: undefined } : fieldsOf(request);
  return {
    ...task,
    kind: kindFrom(task.kind),
    function: functionName(task.function),
    uid: functionUid(task.uid),
    resources: resourcesFrom(task.resources),
    ...('key' in origin && { request: { ...origin, ...(terminal && { terminal: fieldsOf(terminal) }) } }),
  };
}

export function encodeTaskRequest(request: TaskRequest): Uint8Array {
  return pack(bus.TaskRequest, request);
}

export function decodeTaskRequest(bytes: Uint8Array): TaskRequest {
  return unpack('task request', bus.TaskRequest, bytes, (request) => ({
    ...fieldsOf(request),
    sandbox: sandboxId(request.sandbox),
    function: functionName(request.function),
  }));
}

export function encodeTaskReply(reply: TaskReply): Uint8Array {
  const output = reply.output.map(({ stream, data }) => ({ isStderr: stream === 'stderr', data }));
  return pack(bus.TaskReply, { ...reply, output });
}

export function decodeTaskReply(bytes: Uint8Array): TaskReply {
  return unpack('task reply', bus.TaskReply, bytes, (reply) => ({
    ...fieldsOf(reply),
    output: reply.output.map(({ isStderr, data }) => ({ stream: isStderr ? 'stderr' : 'stdout', data })),
  }));
}

export function claimTaskFrom(message: metadata.ClaimTask, requestId: RequestId): ClaimTask {
  return {
    kind: 'claim-task',
    requestId,
    name: functionName(message.name),
    digest: message.digest,
    sandbox: sandboxId(message.sandbox),
    worker: workerId(message.worker),
    ...(message.release && { release: fieldsOf(message.release) }),
  };
}

export function openReleaseFrom({ name, sandbox, worker, untilMs }: metadata.OpenRelease): OpenRelease {
  return { name: functionName(name), sandbox: sandboxId(sandbox), worker: workerId(worker), untilMs };
}

/**
 * The contexts under which the two directions are sealed. No sandbox id, the context of secrets, has a space.
 */
export const SEALED = {
  request: 'task request',
  reply: (sandbox: string): string => `task reply ${sandbox}`,
} as const;
