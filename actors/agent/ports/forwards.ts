import type {
  PortForward,
  TaskListener,
} from '../../../domain/orchestration/network/port-forwards.ts';

/** The network namespace of a task with published ports. */
export interface PublishedTask {
  /** Lists the listening sockets. Resolves with undefined while the container is not running. */
  listeners(): Promise<readonly TaskListener[] | undefined>;
  /** Replaces the forwarding rules. They last as long as the container, also without the daemon. */
  forward(forwards: readonly PortForward[]): Promise<void>;
}
