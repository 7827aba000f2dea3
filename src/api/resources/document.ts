/** Converts function documents between the protobuf message and the keys that users write. Only the spelling of some keys differs. */
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { parseFunctionDocument, type WrittenDocument } from './spec.ts';
import { canonicalDocument } from './written.ts';

/** Unset fields stay unset: the parser adds the defaults. */
export function documentFromWire(message: api.FunctionDocument): Record<string, unknown> {
  const {
    resources,
    memoryLimitMib: memoryLimitMiB,
    scratchMib: scratchMiB,
    bufferBodyMib: bufferBodyMiB,
    args,
    hostPorts,
    noHostPorts,
    _unknownFields: _newer,
    ...rest
  } = message;
  const document: Record<string, unknown> = {};
  for (const [key, value] of Object.entries({ ...rest, memoryLimitMiB, scratchMiB, bufferBodyMiB }))
    if (value !== undefined) document[key] = value;
  if (args.length > 0) document['args'] = args;
  if (hostPorts.length > 0 || noHostPorts === true) document['hostPorts'] = hostPorts;
  if (resources !== undefined) {
    const { cpuMillis, memoryMib } = resources;
    document['resources'] = {
      ...(cpuMillis === undefined ? {} : { cpuMillis }),
      ...(memoryMib === undefined ? {} : { memoryMiB: memoryMib }),
    };
  }
  return document;
}

/** @throws BatonError as the parser does. The message has only the keys that were written: the leader adds the defaults. */
export function writtenToWire(written: unknown): api.FunctionDocument {
  const document = canonicalDocument(written);
  parseFunctionDocument(document);
  return documentToWire(document as WrittenDocument);
}

export function documentToWire(document: WrittenDocument): api.FunctionDocument {
  const {
    resources,
    memoryLimitMiB,
    scratchMiB,
    bufferBodyMiB,
    hostPorts,
    args = [],
    command = [],
    env = {},
    selector = {},
    ...rest
  } = document;
  return {
    ...rest,
    memoryLimitMib: memoryLimitMiB,
    scratchMib: scratchMiB,
    bufferBodyMib: bufferBodyMiB,
    hostPorts: hostPorts ?? [],
    ...(hostPorts?.length === 0 && { noHostPorts: true }),
    command,
    args,
    env,
    selector,
    resources: resources && { cpuMillis: resources.cpuMillis, memoryMib: resources.memoryMiB },
  };
}
