/** The command line finds the problems in a status reply as the leader does for its alerts. */
export * from '../resources/health.ts';
export * from '../resources/status-texts.ts';
