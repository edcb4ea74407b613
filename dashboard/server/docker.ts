import type { dependencyView } from '../../api/view/dependency.ts';
import type { networkView } from '../../api/view/network.ts';
import type { explainedNode } from '../../api/view/node.ts';
import type { explainedService } from '../../api/view/service.ts';
import type { taskView } from '../../api/view/task.ts';

/** Objects of the daemon's API. */
export type DockerService = ReturnType<typeof explainedService>;
export type DockerTask = ReturnType<typeof taskView>;
export type DockerNode = ReturnType<typeof explainedNode>;
export type DockerNetwork = ReturnType<typeof networkView>;
export type DockerFile = ReturnType<typeof dependencyView>;
