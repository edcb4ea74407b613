import type { LogOffer } from '../../actors/node/manager/log-membership.ts';
import type { ManagerClient } from '../../actors/node/manager/ports.ts';
import { startCheckResponseFrom } from '../../bus/bodies.ts';
import { unpackCheckpoint } from '../../bus/checkpoint-body.ts';
import type { BusTls } from '../../bus/nats/dialer.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { type Exchange, exchange, exchangeBytes } from '../node/join-cluster.ts';

const timeoutMs = { offer: 3_000, enroll: 20_000, checkpoint: 300_000 } as const;

/**
 * Returns an HTTPS client for the join listeners of other managers.
 * @param own returns this node's certificate, key and roots
 */
export function managerClient(own: () => BusTls): ManagerClient {
  const asMember = (options: Exchange): Exchange => {
    const identity = own();
    return { ...options, root: identity.ca, identity };
  };
  const send = (addr: string, path: string, options: Omit<Exchange, 'path'>) =>
    exchange(addr, asMember({ ...options, path }));
  return {
    offer: async (addr, signal) =>
      (await send(addr, '/v1/manager', { signal, limitMs: timeoutMs.offer })) as LogOffer,
    enroll: async (addr, message, signal) => {
      const body = JSON.stringify(message);
      await send(addr, '/v1/manager', { body, signal, limitMs: timeoutMs.enroll });
    },
    announceStart: async (addr, message, signal) => {
      const options = { body: JSON.stringify(message), signal, limitMs: timeoutMs.offer };
      const response = startCheckResponseFrom(await send(addr, '/v1/manager/start', options));
      if (response === undefined)
        throw daemonFault('Unknown', `manager ${addr} sent a malformed response`);
      return response;
    },
    checkpoint: async (addr, generation, signal) => {
      const path = `/v1/manager/checkpoint/${generation}`;
      const bounds = { limitMs: timeoutMs.checkpoint, bytesMax: limits.checkpointBytesMax };
      return unpackCheckpoint(await exchangeBytes(addr, asMember({ path, signal, ...bounds })));
    },
  };
}
