/**
 * The users inside jails, as the host sees them: 0 inside is the first of these. They lie above the ranges
 * that systemd gives to users and containers (https://systemd.io/UIDS-GIDS). SSSD's default id mapping
 * reaches up to 2,000,200,000, so a domain user may have one. The count is the highest that fits a signed
 * 32-bit number, because images have owners far above 65535: archives of npm packages bring them along.
 */
export const JAIL_USERS = { first: 1_900_000_000, count: 2_147_483_647 } as const;
