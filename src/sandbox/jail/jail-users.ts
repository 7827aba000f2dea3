/**
 * The users inside jails, as the host sees them: 0 inside is the first of these. The host has no names for them, and systemd gives this
 * range to nobody (https://systemd.io/UIDS-GIDS).
 */
export const JAIL_USERS = { first: 1_900_000_000, count: 65_536 } as const;
