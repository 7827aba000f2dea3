/** The first argument of a handler. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { CallerRequest } from './caller-request.ts';
import { DeferredRequest, requestForNode, requestOf } from '../deferred/request.ts';
import { webClasses } from '../web-classes.ts';

/** @throws TypeError if Node's class rejects the request */
export function toRequest(incoming: IncomingMessage, response: ServerResponse): Request {
  const caller = new CallerRequest(incoming, response);
  const request = requestOf(caller);
  if (webClasses().Request !== DeferredRequest) return requestForNode(request) as Request;
  if (!caller.isOrdinary) requestForNode(request);
  return request;
}
