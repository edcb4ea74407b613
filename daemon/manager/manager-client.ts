import type { LogOffer } from '../../actors/node/manager/log-membership.ts';
import type { ManagerClient } from '../../actors/node/manager/ports.ts';
import { startAnswerFrom } from '../../bus/bodies.ts';
import { unpackCheckpoint } from '../../bus/checkpoint-body.ts';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { type Exchange, exchange, exchangeBytes } from '../node/join-cluster.ts';

const patienceMs = { offer: 3_000, enroll: 20_000, checkpoint: 300_000 } as const;

/**
 * Returns an HTTPS client for the join listeners of other managers.
 * @param own returns this node's certificate, key and roots
 */
export function managerClient(own: () => BusTls): ManagerClient {
  const asMember = (how: Exchange): Exchange => {
    const identity = own();
    return { ...how, root: identity.ca, identity };
  };
  const ask = (addr: string, path: string, how: Omit<Exchange, 'path'>) =>
    exchange(addr, asMember({ ...how, path }));
  return {
    offer: async (addr, signal) =>
      (await ask(addr, '/v1/manager', { signal, limitMs: patienceMs.offer })) as LogOffer,
    enroll: async (addr, told, signal) => {
      const body = JSON.stringify(told);
      await ask(addr, '/v1/manager', { body, signal, limitMs: patienceMs.enroll });
    },
    tellStart: async (addr, told, signal) => {
      const how = { body: JSON.stringify(told), signal, limitMs: patienceMs.offer };
      const answer = startAnswerFrom(await ask(addr, '/v1/manager/start', how));
      if (answer === undefined)
        throw daemonFault('Unknown', `manager ${addr} sent a malformed response`);
      return answer;
    },
    checkpoint: async (addr, generation, signal) => {
      const path = `/v1/manager/checkpoint/${generation}`;
      const bounds = { limitMs: patienceMs.checkpoint, bytesMax: limits.checkpointBytesMax };
      return unpackCheckpoint(await exchangeBytes(addr, asMember({ path, signal, ...bounds })));
    },
  };
}
