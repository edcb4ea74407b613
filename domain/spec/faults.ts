import { daemonFault, Fault } from '../errors.ts';

/** The spec breaks a rule of Swarm's manager (400, with the gRPC wrapper). */
export const invalid = (message: string): Fault => new Fault('InvalidArgument', message);

/** The request breaks a rule of Docker's daemon (400, bare text). */
export const badRequest = (message: string): Fault => daemonFault('InvalidArgument', message);

/** Docker supports it, but natswarm does not yet (501). */
export const notSupportedYet = (what: string): Fault =>
  new Fault('Unimplemented', `${what} not supported by this version of natswarm yet`);
