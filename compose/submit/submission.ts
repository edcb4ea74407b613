import type { DaemonHost } from '../../client/host.ts';
import type { RequestOf } from '../../domain/interface/operations/mod.ts';
import { compact } from '../../domain/common/compact.ts';
import { type Noun, Rehearsal, type RehearsedCall } from '../plan/rehearsal.ts';
import { stackDeploy, type StackDeployOptions } from './stack-deploy.ts';

/** The request that submits a release. It is built by recording the API calls of `docker stack deploy`, which is called a rehearsal. */
export type Submission = RequestOf<'release.submit'>;

/** The fields of a submission that `docker stack deploy` knows nothing of. */
export type ReleaseOptions = Pick<Submission, 'project' | 'allowUnsafe' | 'shipped' | 'imagesFrom'>;

/** Reports whether the call creates a secret or network with its own driver. Only the daemon's regular routes can query such a driver. */
function hasOwnDriver({ noun, verb, body }: RehearsedCall): boolean {
  const { Driver = '' } = (body ?? {}) as { readonly Driver?: unknown };
  if (verb !== 'create' || !Driver) return false;
  return noun === 'secret' || (noun === 'network' && Driver !== 'overlay');
}

/** Returns the objects that `docker stack deploy` would write, and its warnings. Objects with their own driver are created right away. */
export async function submissionOf(
  daemon: DaemonHost,
  stack: string,
  options: StackDeployOptions,
): Promise<{ readonly submission: Submission; readonly cliOutput: string }> {
  const rehearsal = new Rehearsal(daemon, options.expectedReads, hasOwnDriver);
  const cliOutput = await rehearsal.record((host) =>
    stackDeploy(host, stack, { ...options, prune: false }, 'progress'),
  );
  return { submission: withResolveImage(submissionIn(stack, rehearsal.steps), options), cliOutput };
}

/** Adds the `--resolve-image` mode to each service, so that the manager can recognize a failed lookup by the missing digest. */
export const withResolveImage = (
  submission: Submission,
  { resolveImage }: StackDeployOptions,
): Submission => ({
  ...submission,
  services: submission.services.map((one) => ({
    ...one,
    spec: { ...one.spec, ResolveImage: resolveImage },
  })),
});

/** Records the requests of `docker stack deploy` without applying any, and returns them with its warnings. */
export async function rehearse(
  daemon: DaemonHost,
  stack: string,
  options: StackDeployOptions,
): Promise<{ readonly steps: readonly RehearsedCall[]; readonly cliOutput: string }> {
  const rehearsal = new Rehearsal(daemon, options.expectedReads);
  const cliOutput = await rehearsal.record((host) => stackDeploy(host, stack, options, 'ignore'));
  return { steps: rehearsal.steps, cliOutput };
}

/** Builds a submission for a dry run. Plain objects replace those with their own driver, which a deploy creates before its release. */
export function rehearsedSubmission(stack: string, steps: readonly RehearsedCall[]): Submission {
  const plain = steps.map((step) => {
    if (!hasOwnDriver(step)) return step;
    const { Name } = step.body as { readonly Name: string };
    return {
      ...step,
      body: { Name, ...(step.noun === 'secret' ? { Data: 'AA==' } : { Driver: 'overlay' }) },
    };
  });
  return submissionIn(stack, plain);
}

function submissionIn(stack: string, steps: readonly RehearsedCall[]): Submission {
  const callsOf = (noun: Noun) =>
    steps.filter((step) => step.noun === noun && step.verb !== 'remove');
  const specsOf = (noun: Noun) => callsOf(noun).map(({ body }) => body as object);
  return compact({
    id: stack,
    apiVersion: steps[0]?.apiVersion || undefined,
    networks: specsOf('network'),
    secrets: specsOf('secret'),
    configs: specsOf('config'),
    services: callsOf('service').map(({ body, registryAuth }) => ({
      spec: body as object,
      registryAuth,
    })),
  });
}
