/** The functions of the scenario `sessions`, and its view of a cluster, which may be real or simulated. */
import type { SessionTimes, StreamEnd } from '../verifiers/sessions.ts';

/** `graceMs` is the data planes' `streamGraceMs`. */
export const TIMES: SessionTimes = { graceMs: 2_000, timeoutMs: 10_000 };
export const SESSION_HEADER = 'x-session';
export const MAX_SANDBOXES = 3;

export interface Subject {
  readonly name: string;
  readonly isProgram: boolean;
  readonly hasSessions: boolean;
  /** With a concurrency limit, one data plane owns the function. */
  readonly isLimited: boolean;
}

export const SUBJECTS: readonly Subject[] = [
  { name: 'agent', isProgram: false, hasSessions: false, isLimited: false },
  { name: 'exporter', isProgram: true, hasSessions: false, isLimited: true },
  { name: 'chat', isProgram: false, hasSessions: true, isLimited: true },
  { name: 'tools', isProgram: true, hasSessions: true, isLimited: false },
];

interface Keys {
  readonly target: number;
  readonly max: number;
  readonly stableWindowMs: number;
  readonly scaleToZeroGraceMs: number;
  readonly timeoutMs: number;
  readonly concurrency: number;
  readonly async: { readonly attempts: number };
  readonly affinityHeader?: string;
}

/** One sandbox is enough for 21 open requests. A cut call fails, because it has one attempt. */
export function keysOf({ hasSessions, isLimited }: Subject): Keys {
  return {
    target: 30,
    max: MAX_SANDBOXES,
    stableWindowMs: 3_000,
    scaleToZeroGraceMs: 0,
    timeoutMs: TIMES.timeoutMs,
    concurrency: isLimited ? 30 : 0,
    async: { attempts: 1 },
    ...(hasSessions && { affinityHeader: SESSION_HEADER }),
  };
}

export interface StreamRequest {
  readonly name: string;
  /** A GET is a subscription. */
  readonly method: 'GET' | 'POST';
  /** Its events end after this time, with a last one. */
  readonly lastsMs: number;
  /** The header of an earlier response. */
  readonly session?: string | undefined;
  /** For a subscription, if the cluster and the function can. */
  readonly prefersWebSocket?: boolean;
}

export interface OpenStream {
  /** Undefined: the request failed. */
  readonly sandbox: string | undefined;
  readonly session: string | undefined;
  readonly ended: Promise<StreamEnd>;
  leave(): void;
}

export interface SessionsCluster {
  now(): number;
  pause(ms: number): Promise<void>;
  say(line: string): void;
  /** A new revision. */
  deploy(subject: Subject): Promise<void>;
  /** Resolves when the cluster is whole again. */
  killLeader(): Promise<void>;
  /** The running sandboxes of all its revisions. */
  sandboxes(name: string): number;
  /** Resolves with the response's headers. The data planes take turns. */
  open(request: StreamRequest): Promise<OpenStream>;
  /** An asynchronous call that streams for this time. `error`: it has failed. */
  call(name: string, lastsMs: number): Promise<StreamEnd>;
}
