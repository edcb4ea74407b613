// What only managers run. `wire-manager.ts` loads it on demand.
export { Manager } from '../../actors/manager/manager.ts';
export { openAccess } from './answer-auth.ts';
export { connectManager } from './connect-manager.ts';
export { runJoinListener } from './run-join-listener.ts';
export { startOwnServer } from './start-server.ts';
