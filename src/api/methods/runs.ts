/**
 * The API calls for runs, which are one-off commands in a new sandbox of a function, and for restarting a
 * function. The calls that read, list and stop runs also serve release commands, which a deployment starts.
 * Each export is the record of one call (see call.ts).
 *
 * An attached run has a client that reads its output and sends its input. A detached one has none.
 */
import { z } from 'zod';
import type { TaskRequest, TerminalSize } from '../../core/model/task.ts';
import { reaches, type ApiToken } from '../../core/model/cluster/token.ts';
import { sandboxId, workerId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { durationText } from '../../lib/quantities.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import { programOf, runView, unknownRun } from '../resources/views/runs.ts';
import { databasesOf } from '../resources/views/function-views.ts';
import type { Call } from './call.ts';
import { flag, jsonBody, text } from './http-input.ts';
import { DISCARDED } from '../../core/model/task.ts';

/** The most columns or rows that a terminal can have. */
const MAX_CELLS = 65_535;

export const startRun: Call<'startRun'> = {
  role: 'deploy',
  action: 'run commands',
  mutates: true,
  timeoutMs: limits.imageDeploymentMs,
  audit: ({ command }) => ({ action: 'run', detail: programOf(command.join(' ')) || 'shell' }),
  http: [
    {
      route: 'POST /v1/functions/{name}/runs',
      summary: 'Starts a command in a new sandbox of the function; its output goes to the logs',
      body: jsonBody('required', 'send {"command": ["python", "manage.py", "check"]}', () => ({
        command: z.array(z.string()).min(1).describe('the program and its arguments'),
        revision: z
          .int()
          .min(1)
          .max(4_294_967_295)
          .optional()
          .describe('omitted: the one with the most traffic'),
        timeoutMs: z.int().min(1).max(limits.maxRunMs).optional().describe('omitted: a day'),
      })),
    },
  ],
  async handle(request, { backend, by }) {
    const { command, revision, timeoutMs = limits.runMs, attach: isAttached, term = 'xterm' } = request;
    const name = reachedName(by, request.name);
    check(request);
    const terminal = sizeOf(request.terminal);
    const requestId = parseRequestId(request.requestId, by);
    const started = await backend.runs.start(
      { requestId, name, command, revision, timeoutMs, isAttached, terminal, term },
      by,
    );
    const row = backend.leading().run(started.id);
    return row === undefined ? unknownRun({ ...started, function: name, kind: 'run' }) : runView(row, by);
  },
};

function check({
  command,
  revision,
  timeoutMs = limits.runMs,
  attach,
  terminal,
  term = 'xterm',
}: api.StartRunRequest): void {
  if (command.reduce((sum, word) => sum + Buffer.byteLength(word) + 4, 0) > limits.commandLineBytes)
    throw invalidField(
      'command',
      `more than ${limits.commandLineBytes} bytes`,
      'send a script as the input of sh',
    );
  if (command[0] === '' || command.some((word) => word.includes('\0')))
    throw invalidField(
      'command',
      'has an empty program or a NUL character',
      'give a program and its arguments',
    );
  if (command.length === 0 && !attach)
    throw invalidField('command', 'missing', 'a detached run has no input for a shell; give a command');
  if (revision === 0)
    throw invalidField('revision', 'revisions begin at 1', 'omit it for the one with the most traffic');
  if (timeoutMs === 0 || timeoutMs > limits.maxRunMs)
    throw invalidField('timeoutMs', 'out of range', `give up to ${durationText(limits.maxRunMs)}`);
  if (terminal !== undefined && !attach)
    throw invalidField('terminal', 'requires attach', 'set attach, or omit it');
  if (!/^[\w.+-]{1,64}$/.test(term))
    throw invalidField('term', 'not the name of a terminal', 'write one such as xterm');
}

const sizeOf = (size: api.TerminalSize | undefined): TerminalSize | undefined =>
  size && { columns: Math.min(size.columns, MAX_CELLS), rows: Math.min(size.rows, MAX_CELLS) };

/** Returns the fields that identify a run and its caller to the worker. */
function about({ name, id }: Pick<api.ReadRunRequest, 'name' | 'id'>, by: ApiToken): TaskRequest {
  return { sandbox: sandboxId(id, 'id'), function: reachedName(by, name), token: by.name };
}

export const readRun: Call<'readRun'> = {
  role: 'deploy',
  action: 'read the output of commands',
  isReadOnly: true,
  http: [],
  async handle(request, { backend, by }) {
    const asked = { ...about(request, by), readAt: request.at };
    const { output, outputAt, end } = await backend.runs.exchange(workerId(request.worker), asked);
    return {
      output: output.map(({ stream, data }) => ({ stderr: stream === 'stderr', data })),
      next: outputAt + output.length,
      skipped: Math.max(0, outputAt - request.at),
      end: end && {
        exitStatus: end.exitStatus,
        reason: end.reason,
        discarded: end.log.split('\n').find((line) => line.startsWith(DISCARDED)),
      },
    };
  },
};

export const writeRun: Call<'writeRun'> = {
  role: 'deploy',
  action: 'send input to commands',
  // The call gets no row in the audit list: the run already has one, and its input is in no log.
  isReadOnly: true,
  http: [],
  async handle(request, { backend, by }) {
    const { seq, data, last: isLast } = request;
    if (data.length > limits.runChunkBytes)
      throw invalidField('data', `more than ${limits.runChunkBytes} bytes`, 'send it in pieces');
    // The number 0 marks a request without input, which only resizes the terminal.
    const input = seq === 0 ? undefined : { seq, data, isLast };
    const asked = { ...about(request, by), input, size: sizeOf(request.size) };
    return { seq: (await backend.runs.exchange(workerId(request.worker), asked)).inputSeq };
  },
};

export const listRuns: Call<'listRuns'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/runs',
      summary: 'Lists one-off commands and release commands',
      query: { function: text('only those of this function') },
    },
  ],
  async handle(request, { backend, by }) {
    const name = request.function === '' ? undefined : reachedName(by, request.function, 'function');
    const rows = await backend.runs.list(name);
    return { rows: rows.filter(({ task }) => reaches(by, task.function)).map((row) => runView(row, by)) };
  },
};

export const stopRun: Call<'stopRun'> = {
  role: 'deploy',
  action: 'stop commands',
  audit: ({ id, force }, reply) => ({
    function: reply?.function ?? '',
    detail: force ? `${id}, forced` : id,
  }),
  http: [
    {
      route: 'POST /v1/runs/{id}/stop',
      summary: 'Sends SIGTERM to a command, and kills it after its grace period',
      query: { force: flag('declares a release command ended whose worker is lost', false) },
    },
  ],
  async handle({ id, force }, { backend, by }) {
    const stopped = await backend.runs.stop(sandboxId(id, 'id'), force, by);
    // The result is only the function's name if the leader has no record of the release command.
    return typeof stopped === 'string'
      ? unknownRun({ id, function: stopped, worker: '', kind: 'release' })
      : runView(stopped, by);
  },
};

export const restartFunction: Call<'restartFunction'> = {
  role: 'deploy',
  action: 'restart functions',
  timeoutMs: limits.imageDeploymentMs,
  handsOver: ({ name }) => name,
  audit: () => ({ action: 'restart' }),
  http: [
    {
      route: 'POST /v1/functions/{name}/restart',
      summary: 'Replaces the sandboxes and processes of a function',
    },
  ],
  async handle(request, { backend, by }) {
    const name = reachedName(by, request.name);
    const { sandboxes, discardedDatabases } = await backend.runs.restart(name, by);
    const laggards = backend.leading().silentDataPlanes();
    return { name, sandboxes, laggards, discardedDatabases: databasesOf(discardedDatabases) };
  },
};
