/** The secret files of a jail. */
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import { imageProgram } from '../images/image-program.ts';
import { writeSecretFiles } from '../process/commands/secrets.ts';
import { JAIL_USERS } from './jail-users.ts';

/**
 * Writes them for the user that the jail starts as. Under gVisor a program cannot change its user. A
 * JavaScript handler that does takes its private files along (runtime/secret-files.ts).
 * @returns false: there are none
 */
export function writeJailSecrets(request: StartRequest, directory: string, isGvisor: boolean): boolean {
  const { spec, artifactDir, secrets } = request;
  if (secrets?.some(({ asFile }) => asFile) !== true) return false;
  const isImage = spec.runtime === 'image';
  const { uid, gid } = isImage ? imageProgram(artifactDir, spec).user : { uid: 0, gid: 0 };
  return writeSecretFiles(request, directory, {
    uid: JAIL_USERS.first + uid,
    gid: JAIL_USERS.first + gid,
    mayChange: uid === 0 && !isGvisor,
  });
}
