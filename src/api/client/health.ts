/**
 * Re-exports the functions that find and describe the problems in a status reply. So the command line finds
 * the same problems as the leader does for its alerts.
 */
export * from '../resources/problems/health.ts';
export * from '../resources/problems/status-texts.ts';
