import type { DaemonHost } from '../client/host.ts';
import type { RequestOf } from '../domain/operations/mod.ts';
import { compact } from '../domain/spec/compact.ts';
import { type Noun, Rehearsal, type RehearsedCall } from './plan/rehearsal.ts';
import { stackDeploy, type StackDeployOptions } from './stack-deploy.ts';

export type Submission = RequestOf<'release.submit'>;

/** Only the daemon's own routes can ask a plugin or the engine about such an object. */
function hasOwnDriver({ noun, verb, body }: RehearsedCall): boolean {
  const { Driver = '' } = (body ?? {}) as { readonly Driver?: unknown };
  if (verb !== 'create' || !Driver) return false;
  return noun === 'secret' || (noun === 'network' && Driver !== 'overlay');
}

/** The objects that `docker stack deploy` would write, and its warnings. */
export async function submissionOf(
  daemon: DaemonHost,
  stack: string,
  options: StackDeployOptions,
  output: 'progress' | 'ignore' = 'progress',
): Promise<{ readonly submission: Submission; readonly said: string }> {
  const rehearsal = new Rehearsal(daemon, hasOwnDriver);
  const said = await rehearsal.record((host) =>
    stackDeploy(host, stack, { ...options, prune: false }, output),
  );
  const callsOf = (noun: Noun) => rehearsal.steps.filter((step) => step.noun === noun);
  const specsOf = (noun: Noun) => callsOf(noun).map(({ body }) => body as object);
  const submission = compact({
    id: stack,
    apiVersion: rehearsal.steps[0]?.apiVersion || undefined,
    networks: specsOf('network'),
    secrets: specsOf('secret'),
    configs: specsOf('config'),
    services: callsOf('service').map(({ body, registryAuth }) => ({
      spec: body as object,
      registryAuth,
    })),
  });
  return { submission, said };
}
