/**
 * The names of the API's calls and the types of their messages, derived from the service that is generated
 * from the proto. The records of the calls, the servers and the client share these types.
 */
import type { BatonService } from '../../wire/gen/baton/api/v1/api.ts';

export type Method = keyof BatonService;

type Requests = { [M in Method]: ReturnType<BatonService[M]['requestDeserialize']> };
type Replies = { [M in Method]: ReturnType<BatonService[M]['responseDeserialize']> };

export type RequestOf<M extends Method> = Requests[M];
export type ReplyOf<M extends Method> = Replies[M];

type MethodsWith<Shape> = { [M in Method]: BatonService[M] extends Shape ? M : never }[Method];

export type UnaryMethod = MethodsWith<{ requestStream: false; responseStream: false }>;
/** A call in which the server sends a stream of replies. */
export type StreamMethod = MethodsWith<{ responseStream: true }>;
/** A call in which the client sends a stream of bytes. */
export type UploadMethod = MethodsWith<{ requestStream: true }>;
/** A mutation: a call whose request has a request id, so that a retry takes effect once. */
export type MutationMethod = {
  [M in UnaryMethod]: 'requestId' extends keyof RequestOf<M> ? M : never;
}[UnaryMethod];
