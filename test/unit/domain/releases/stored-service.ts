// Builds a store with one service whose tasks have a given past, for tables of the rules on a service's status.

import type { Node, Service, Task, TaskStatus } from '../../../../domain/model/objects.ts';
import type { ServiceSpec, TaskSpec } from '../../../../domain/model/spec.ts';
import {
  type ObservedService,
  observeService,
} from '../../../../domain/releases/observed-service.ts';
import { type Change, patchOf } from '../../../../domain/store/changes.ts';
import { Store } from '../../../../domain/store/store.ts';
import { isTerminal } from '../../../../domain/common/task-state.ts';
import { clusterDraft, nodeDraft, taskDraft } from '../interface/commands/helpers.ts';
import { specOf } from '../orchestration/planners/world.ts';

export const now = Date.UTC(2026, 0, 1);
const ago = (seconds: number): number => now - seconds * 1_000;

export interface GivenTask extends Partial<Task> {
  readonly state: TaskStatus['state'];
  readonly createdS: number;
  readonly changedS: number;
  readonly err?: string;
  readonly reason?: TaskStatus['reason'];
  readonly image?: string;
}

/** Returns a task of slot 1 that was created, and reached its state, so many seconds ago. */
export const task = (
  state: GivenTask['state'],
  createdS: number,
  changedS: number,
  more: Partial<GivenTask> = {},
): GivenTask => ({
  state,
  createdS,
  changedS,
  ...(state === 'failed' && { err: 'exit 1' }),
  ...more,
});

export const running = (seconds: number, more: Partial<GivenTask> = {}): GivenTask =>
  task('running', seconds + 5, seconds, more);

export interface GivenService {
  readonly mode?: ServiceSpec['Mode'];
  readonly desired?: number;
  readonly policy?: Partial<TaskSpec['RestartPolicy']>;
  readonly labels?: Record<string, string>;
  readonly update?: NonNullable<Service['updateStatus']>['state'];
  /** The present run of a job. */
  readonly run?: number;
  /** The state of the node `n1`, on which tasks are by default. The node `n2` is ready. */
  readonly node?: Node['status']['state'] | 'removed';
}

/** Returns a store with the service `web`, whose image is `new`, and these tasks. A task that has ended ran after a delay of 5 s. */
export function storeWith(tasks: readonly GivenTask[], given: GivenService = {}): Store {
  const { desired = 1, mode = { Replicated: { Replicas: desired } }, labels = {} } = given;
  const { policy = {}, update, run = 1, node = 'ready' } = given;
  const store = new Store();
  const apply = (at: number, ...changes: Change[]): unknown =>
    store.apply({ index: store.index + 1, at, changes });
  const RestartPolicy = policy as NonNullable<TaskSpec['RestartPolicy']>;
  const spec = specOf('web', { Mode: mode, Labels: labels, image: 'new', task: { RestartPolicy } });
  const updateStatus = update && { state: update, message: `update ${update}`, startedAt: now };
  const service = { id: 'web', spec, specVersion: run, ...(updateStatus && { updateStatus }) };
  apply(
    ago(3_600),
    { op: 'put', kind: 'cluster', object: clusterDraft },
    { op: 'put', kind: 'node', object: nodeDraft('n2') },
    { op: 'put', kind: 'service', object: service },
  );
  if (node !== 'removed') {
    const object = nodeDraft('n1', { status: { state: node, message: '', addr: '' } });
    apply(now, { op: 'put', kind: 'node', object });
  }
  for (const [n, { state, createdS, changedS, ...more }] of tasks.entries()) {
    const { err, reason, image = 'new', ...fields } = more;
    const hasRun = state === 'failed' || state === 'complete';
    const object = taskDraft(`t${n}`, {
      serviceId: 'web',
      spec: { ...spec.TaskTemplate, ContainerSpec: { Image: image } },
      desired: isTerminal(state) ? 'shutdown' : 'running',
      ...(mode.ReplicatedJob && { run }),
      ...(state === 'running' && { runningAt: ago(changedS) }),
      ...(hasRun && { runningAt: ago(createdS - 5) }),
      ...fields,
    });
    apply(ago(createdS), { op: 'put', kind: 'task', object });
    const status = { state, at: 0, message: '', ...(err && { err }), ...(reason && { reason }) };
    apply(ago(changedS), patchOf('task', object.id, { status }));
  }
  return store;
}

export const webIn = (store: Store): Service => store.service('web') as Service;

export function observed(tasks: readonly GivenTask[], given?: GivenService): ObservedService {
  const store = storeWith(tasks, given);
  return observeService(store, webIn(store), now);
}
