import { daemonFault, Fault } from '../common/errors.ts';

/** Returns the error for a spec that breaks a rule of Swarm's manager (400, with the gRPC wrapper). */
export const invalid = (message: string): Fault => new Fault('InvalidArgument', message);

/** Returns the error for a request that breaks a rule of Docker's daemon (400, bare text). */
export const badRequest = (message: string): Fault => daemonFault('InvalidArgument', message);

/** Returns the error for a feature that Docker supports, but natswarm does not yet (501). */
export const notSupportedYet = (what: string): Fault =>
  new Fault('Unimplemented', `${what} not supported by this version of natswarm yet`);
