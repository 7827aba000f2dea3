/** A function that another platform's file does not open to everyone is internal when it is new. An existing one keeps its access. */

/**
 * @param reason why the file keeps it closed
 * @param access after this deployment
 * @param again the command that deploys this function again
 */
export function closedNotices(
  name: string,
  reason: string,
  access: unknown,
  again: string,
): readonly string[] {
  if (access === 'key' || access === 'jwt') return [];
  if (access !== 'internal')
    return [`warning: its access stays public, although ${reason}; to close it: ${again} --access internal`];
  return [
    `its access is internal, because ${reason}; call it with: baton invoke ${name}`,
    `to open it with keys: ${again} --access key; then: baton key create ${name} CALLER`,
    `to open it with JWTs: ${again} --access jwt --set jwt.issuer=URL --set jwt.audience=NAME`,
  ];
}
