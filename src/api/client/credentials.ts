/**
 * Re-exports the functions that create and validate secrets, addresses of hosts, and join tokens, with which
 * a new host enters the cluster. The commands of `baton host` use them before they call the cluster.
 */
export { hostAddress } from '../resources/host-identity.ts';
export { parseInitialHosts } from '../resources/initial-hosts.ts';
export { newHostSecret, parseJoinToken, parseJoinTokenId } from '../resources/credentials/join-token.ts';
export { newSecret } from '../resources/credentials/token-secret.ts';
