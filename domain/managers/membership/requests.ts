import { daemonFault } from '../../common/errors.ts';
import { quote } from '../../spec/go-text.ts';
import { availabilityFrom } from '../../spec/node.ts';
import { endpointFrom, joinHostPort } from '../../common/endpoint.ts';

export const joinPort = '2377';

/** `docker swarm init`, as the client sent it. */
export interface InitRequest {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly dataPathPort: number;
  readonly forceNewCluster: boolean;
  readonly autoLockManagers: boolean;
  readonly availability: string;
  readonly defaultAddrPool: readonly string[];
  readonly subnetSize: number;
  /** Swarm.Spec as sent; the defaults fill missing fields. */
  readonly spec: unknown;
}

/** `docker swarm join`, as the client sent it. */
export interface JoinRequest
  extends Pick<InitRequest, 'listenAddr' | 'advertiseAddr' | 'dataPathAddr' | 'availability'> {
  /** `host[:port]` of managers; the first one that responds is used. */
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
}

/** Validates a join request, and completes its addresses to `host:port`. Throws faults with Docker's texts. */
export function checkedJoin(request: JoinRequest): JoinRequest {
  const { listenAddr, remoteAddrs, availability } = request;
  const invalid = (text: string): Error => daemonFault('InvalidArgument', text);
  if (listenAddr === '') throw invalid('invalid ListenAddr "": invalid empty address');
  if (remoteAddrs.length === 0) throw invalid('at least 1 RemoteAddr is required to join');
  if (availability !== '') availabilityFrom(availability);
  const addrOf = (text: string): string => {
    const endpoint = endpointFrom(text, joinPort);
    if (endpoint !== undefined) return joinHostPort(endpoint);
    const why = text === '' ? 'invalid empty address' : 'it must be a host, or host:port';
    throw invalid(`invalid remoteAddr ${quote(text)}: ${why}`);
  };
  return { ...request, remoteAddrs: remoteAddrs.map(addrOf) };
}
