import { timeoutSignal } from '../lib/clock.ts';
import type { EngineClient } from './engine-client.ts';

type Engine = Pick<EngineClient, 'send'>;

const registryLimitMs = 60_000;

/** Has the engine log in to a registry. Rejects if that fails. */
export const verifyLogin = (
  engine: Engine,
  login: object,
  limitMs = registryLimitMs,
): Promise<unknown> =>
  engine.send({ method: 'POST', path: '/auth', body: login, signal: timeoutSignal(limitMs) });

/** The digest and platforms of an image, from its registry. */
export const inspectDistribution = (
  engine: Engine,
  image: string,
  registryAuth: string,
  limitMs = registryLimitMs,
): Promise<unknown> =>
  engine.send({
    path: `/distribution/${encodeURIComponent(image)}/json`,
    registryAuth,
    signal: timeoutSignal(limitMs),
  });
