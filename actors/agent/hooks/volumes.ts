import type { NodeVolume } from '../../../domain/orchestration/sessions/node-volume.ts';
import { errorText } from '../../../domain/common/errors.ts';
import type { VolumeAttachment } from '../../../domain/model/csi.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { backoffMs } from '../../../lib/async.ts';
import { pause } from '../../../lib/clock.ts';
import { abortedError } from '../ports/executor.ts';
import type { TaskHook } from '../ports/hooks.ts';
import type { NodeVolumes } from '../ports/volumes.ts';
import { fetchDependency, type WaitingPorts } from '../uplink.ts';

const backoff = { firstMs: 1_000, maxMs: 15_000 };

/** Mounts cluster (CSI) volumes for tasks. The leader requests the unmount when no task on the node uses them. */
export function volumesHook(
  ports: Omit<WaitingPorts, 'hasSession'>,
  volumes: NodeVolumes,
): Required<Pick<TaskHook, 'prepare' | 'starting'>> {
  /** Waits until the leader has attached the volume to this node. */
  const waitForAttachment = async (
    { id: taskId }: Task,
    { id, source }: VolumeAttachment,
    scope: AbortSignal,
    onWait?: (reason: string) => void,
  ): Promise<NodeVolume> => {
    const request = { taskId, kind: 'volume', id } as const;
    const { data } = await fetchDependency(ports, request, source, scope, onWait);
    return JSON.parse(data) as NodeVolume;
  };
  /** Mounts a volume and resolves with its host path. An unavailable or failing plugin only delays the task, as in Swarm. */
  const mountWithRetry = async (
    task: Task,
    attachment: VolumeAttachment,
    scope: AbortSignal,
  ): Promise<string> => {
    let noted = '';
    const onWait = (reason: string): void => {
      if (reason !== noted && !scope.aborted) ports.note(task.id, reason);
      noted = reason;
    };
    for (let failures = 1; ; failures++) {
      // it may have been detached since the last attempt
      const volume = await waitForAttachment(task, attachment, scope, onWait);
      try {
        return await volumes.mount(volume, scope);
      } catch (error) {
        onWait(errorText(error));
      }
      await pause(ports.clock, backoffMs(backoff, failures), scope);
      if (scope.aborted) throw abortedError();
    }
  };
  return {
    async prepare(task, _host, scope) {
      const mounted = (task.volumes ?? []).map(async (attachment) => {
        const source = await mountWithRetry(task, attachment, scope);
        const { target } = attachment;
        const mount = task.spec.ContainerSpec.Mounts?.find(({ Target }) => Target === target);
        return { source, target, ...(mount?.ReadOnly !== true && { isWritable: true }) };
      });
      return { files: await Promise.all(mounted) };
    },
    /** Mounts the volumes again. After a restart of the plugin or the machine, the container would otherwise write to an empty folder. */
    async starting(task, scope) {
      const mounted = (task.volumes ?? []).map(async (attachment) =>
        volumes.mount(await waitForAttachment(task, attachment, scope), scope),
      );
      await Promise.all(mounted);
    },
  };
}
