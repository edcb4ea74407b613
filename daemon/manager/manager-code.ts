// Re-exports the code that only managers run. `wire-manager.ts` loads this module on demand.
export { openManager } from '../serve-clients.ts';
export { openAccess } from './bus-access.ts';
export { connectManager } from './connect-manager.ts';
export { runJoinListener } from './run-join-listener.ts';
export { startOwnServer } from './start-server.ts';
