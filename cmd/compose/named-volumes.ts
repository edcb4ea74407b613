import type { DaemonHost } from '../../client/host.ts';
import { userMessage } from '../../client/user-message.ts';
import { type ComposeProject, withoutDefaultNames } from '../../compose/translate/stack-file.ts';
import type { Submission } from '../../compose/submit/submission.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { checkRelease } from '../plan/check.ts';

/**
 * Throws if the leader would refuse the release for a volume of another stack, before the deploy fills a volume or creates a directory.
 * It sends a request only if the stack begins to write to a volume that has its own `name`. Other refusals are left to the release.
 */
export async function checkNamedVolumes(
  host: DaemonHost,
  project: ComposeProject,
  deployed: readonly ApiService[],
  submission: () => Promise<Submission>,
): Promise<void> {
  const { services = {}, volumes = {} } = withoutDefaultNames(project);
  const written = deployed
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Source = '', ReadOnly }) => (ReadOnly ? [] : Source));
  const addsVolume = Object.values(services)
    .flatMap((service) => service.volumes ?? [])
    .flatMap(({ source = '', read_only: isReadOnly }) => (!isReadOnly && volumes[source]) || [])
    .some(({ name, external }) => name !== undefined && !external && !written.includes(name));
  if (!addsVolume) return;
  const { error } = await checkRelease(host, await submission());
  if (hasReason(error, 'volume-in-use'))
    throw new Error(`nothing was deployed: ${userMessage(error)}`);
}
