/**
 * The API calls that add and remove replicas (deploy/systemd/README.md#add-and-remove-replicas). A change
 * takes several steps, so the client repeats its call until the reply has `done`. Each export is the record
 * of one call (see call.ts).
 */
import { z } from 'zod';
import { replicaId } from '../../lib/ids.ts';
import { invalidField } from '../resources/invalid.ts';
import type { Call } from './call.ts';
import { jsonBody } from './http-input.ts';

const ADDRESS = /^(?:\[[\da-f:.]+\]|[\w.-]{1,253}):[1-9]\d{0,4}$/i;

function address(text: string, path: string): string {
  if (ADDRESS.test(text) && URL.canParse(`http://${text}`)) return text;
  throw invalidField(path, 'not an address', 'write HOST:PORT, for example 10.0.0.4:7100');
}

export const addReplica: Call<'addReplica'> = {
  role: 'operate',
  action: 'add replicas',
  needsAllNames: true,
  isRepeated: true,
  http: [
    {
      route: 'PUT /v1/replicas/{id}',
      summary: 'Adds a replica, which votes once it has caught up; repeat the call until it is done',
      body: jsonBody('required', 'send {"grpc": "HOST:PORT", "http": "HOST:PORT"}', () => ({
        grpc: z.string().describe('HOST:PORT of its gRPC API'),
        http: z.string().describe('HOST:PORT of its HTTP API'),
      })),
    },
  ],
  async handle(request, { backend, by }) {
    const id = replicaId(request.id, 'id');
    const [grpc, http] = [address(request.grpc, 'grpc'), address(request.http, 'http')];
    if (grpc === http)
      throw invalidField(
        'http',
        'the same address as grpc',
        'use the two addresses of its entry under members',
      );
    return { id, ...(await backend.replicas.add({ id, grpc, http }, by)) };
  },
};

export const removeReplica: Call<'removeReplica'> = {
  role: 'operate',
  action: 'remove replicas',
  needsAllNames: true,
  isRepeated: true,
  http: [
    { route: 'DELETE /v1/replicas/{id}', summary: 'Removes a replica; repeat the call until it is done' },
  ],
  // A removed replica confirms its own removal, because the caller may know no other replica.
  isLocal: ({ id }, backend) => id === backend.self.id && backend.raft().isRemoved,
  async handle({ id }, { backend, by }) {
    if (backend.raft().isRemoved && id === backend.self.id) return { id, done: true, waitsFor: '' };
    return { id, ...(await backend.replicas.remove(replicaId(id, 'id'), by)) };
  },
};
