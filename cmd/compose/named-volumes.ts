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
  if (!writesToNewNamedVolume(project, deployed)) return;
  const { error } = await checkRelease(host, await submission());
  if (hasReason(error, 'volume-in-use'))
    throw new Error(`nothing was deployed: ${userMessage(error)}`);
}

/** Reports whether the project writes to a volume with its own `name` that none of the deployed services writes to yet. */
function writesToNewNamedVolume(project: ComposeProject, deployed: readonly ApiService[]): boolean {
  const { services = {}, volumes = {} } = withoutDefaultNames(project);
  const alreadyWritten = deployed
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
    .filter(({ ReadOnly }) => !ReadOnly)
    .map(({ Source = '' }) => Source);
  const mounts = Object.values(services).flatMap((service) => service.volumes ?? []);
  return mounts.some(({ source = '', read_only: isReadOnly }) => {
    const volume = volumes[source];
    if (isReadOnly || !volume || volume.external) return false;
    return volume.name !== undefined && !alreadyWritten.includes(volume.name);
  });
}
