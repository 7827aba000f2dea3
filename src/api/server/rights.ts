/** Who may do what (docs/operate/tokens.md). A new method does not compile without its line here. */
import { hasRole, reaches, type ApiToken, type Role } from '../../core/model/token.ts';
import { BatonError } from '../../lib/errors.ts';
import { functionName, type FunctionName } from '../../lib/ids.ts';
import type { ApiMethods } from '../methods.ts';

export type Action = keyof ApiMethods | 'uploadArtifact';
export type Caller = Pick<ApiToken, 'name' | 'role' | 'prefix'>;

interface Right {
  readonly role: Role;
  /** Completes "may not". */
  readonly what: string;
  /** It would lead a token out of its prefix. */
  readonly needsAllNames?: true;
}

const READ: Right = { role: 'view', what: 'read' };

export const RIGHTS: Readonly<Record<Action, Right>> = {
  getStatus: READ,
  getReplica: READ,
  getCaller: READ,
  getFunction: READ,
  listFunctions: READ,
  listWorkers: READ,
  listSandboxes: READ,
  listDataPlanes: READ,
  listEvents: READ,
  getDrain: READ,
  getLogs: READ,

  uploadArtifact: { role: 'deploy', what: 'deploy' },
  putFunction: { role: 'deploy', what: 'deploy' },
  routeFunction: { role: 'deploy', what: 'change traffic or tags' },
  rollbackFunction: { role: 'deploy', what: 'roll back' },
  deleteFunction: { role: 'deploy', what: 'delete functions' },

  setCordon: { role: 'operate', what: 'cordon or uncordon workers' },
  drainWorker: { role: 'operate', what: 'drain workers' },
  transferLeadership: { role: 'operate', what: 'transfer leadership' },
  createToken: { role: 'operate', what: 'create tokens', needsAllNames: true },
  listTokens: { role: 'operate', what: 'list tokens', needsAllNames: true },
  revokeToken: { role: 'operate', what: 'revoke tokens', needsAllNames: true },
  noteUpload: { role: 'operate', what: 'confirm uploads', needsAllNames: true },
  beginBackup: { role: 'operate', what: 'make a backup', needsAllNames: true },
  restore: { role: 'operate', what: 'restore a backup', needsAllNames: true },
};

export function forbidden({ name }: Caller, what: string, hint: string): BatonError {
  return new BatonError('forbidden', `token ${name} may not ${what}`, { fields: { token: name }, hint });
}

/** @throws BatonError `forbidden` */
export function demandRight(by: Caller, action: Action): void {
  const { role, what, needsAllNames } = RIGHTS[action];
  if (!hasRole(by, role))
    throw forbidden(by, `${what}: its role is ${by.role}`, `use a token with the role ${role}`);
  if (needsAllNames === true && by.prefix !== '')
    throw forbidden(by, `${what}: it has the prefix ${by.prefix}`, 'use a token without a prefix');
}

/** Parses the name of a function. @throws BatonError `forbidden` outside the token's prefix, whether or not there is such a function */
export function reachedName(by: Caller, text: string, path?: string): FunctionName {
  const name = functionName(text, path);
  if (reaches(by, name)) return name;
  throw forbidden(
    by,
    `reach ${name}: it has the prefix ${by.prefix}`,
    'use a name that begins with it, or another token',
  );
}
