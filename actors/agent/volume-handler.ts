import type { BusMessage } from '../../bus/ports.ts';
import { volumeLeaveFrom } from '../../bus/volume-bodies.ts';
import { respond } from '../../bus/wire-fault.ts';
import { Fault } from '../../domain/common/errors.ts';
import type { Agent } from './agent.ts';
import type { NodeVolumes } from './ports/volumes.ts';

interface VolumeHandlerPorts {
  readonly volumes: NodeVolumes | undefined;
  readonly agent: Pick<Agent, 'mayUseVolume'>;
}

/**
 * Handles the leader's request to unmount a cluster volume that no task on this node should use. It refuses while a task that the
 * leader has given up is still running with the volume. Never rejects.
 */
export const unmountVolume = (
  { volumes, agent }: VolumeHandlerPorts,
  { body, reply }: Pick<BusMessage, 'body' | 'reply'>,
  scope: AbortSignal,
): Promise<void> =>
  respond(reply, async () => {
    const volume = volumeLeaveFrom(body);
    if (volume === undefined) throw new Fault('InvalidArgument', 'not a request about volumes');
    if (agent.mayUseVolume(volume.id))
      throw new Fault('Unavailable', 'a task that is being stopped still uses it');
    await volumes?.unmount(volume, scope);
  });
