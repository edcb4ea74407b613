import type { Call, HttpOperation } from '../domain/interface/operations/mod.ts';
import { isNotFound } from '../lib/http-error.ts';
import { UnsupportedDaemon } from './version-check.ts';

/**
 * Rejects if the manager lacks the operation `service.health`. A command that will wait for services calls this before it changes anything.
 * The feature level does not decide, because one dead manager of the last release would then block every deploy.
 * @param stack limits the manager's work to this stack
 */
export async function requireServiceHealth(
  call: Call<HttpOperation>,
  stack?: string,
): Promise<void> {
  await call('service.health', { stack }).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    throw new UnsupportedDaemon(
      'this command needs a manager with natswarm 0.8 or later, and has changed nothing; run "natswarm node upgrade" first',
    );
  });
}
