/** Queries of the state that the core and the features share. */
import { Fault } from '../common/errors.ts';
import { jobRunOf } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import { proxyId } from '../model/proxy.ts';
import { recoveryOf } from '../model/recovery.ts';
import type { StackContent } from '../model/release.ts';
import type { Labels } from '../model/spec.ts';
import { isLiveOnNode } from '../model/task-phase.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { stackOf } from '../spec/labels/stack.ts';
import type { View } from './view.ts';

export const hostOfNode = (view: View, nodeId: string): string =>
  view.node(nodeId)?.description?.hostname ?? nodeId;

export const isNodeUp = (view: View, nodeId: string): boolean =>
  view.node(nodeId)?.status.state === 'ready';

/** Returns a live task of this node, and throws for any other, because a node may act only for its own tasks. */
export function taskOn(view: View, nodeId: string, taskId: string): Task {
  const task = view.task(taskId);
  if (isLiveOnNode(task) && task.nodeId === nodeId) return task;
  throw new Fault('NotFound', `task ${taskId} is not on this node`);
}

/** Returns the service that a name in a label refers to. A service of the same stack takes precedence. */
export function resolveServiceName(view: View, labels: Labels, name: string): Service | undefined {
  const stack = stackOf(labels);
  const ofStack = stack === undefined ? undefined : view.serviceByName(`${stack}_${name}`);
  return ofStack ?? view.serviceByName(name);
}

export const isProxyNetwork = (view: View, id: string): boolean =>
  view.get('network', id)?.isProxied === true;

/** Returns the service of the HTTPS proxy, or undefined while the proxy is disabled. */
export const proxyServiceOf = (view: View): Service | undefined =>
  view.service(view.get('proxy', proxyId)?.serviceId ?? '');

/** Reports whether the swarm is a drill: a restored swarm that runs beside the real one. It stays a drill for as long as it exists. */
export const isDrill = (view: View): boolean => recoveryOf(view)?.restore?.isDrill === true;

/**
 * Returns all snapshots of stacks that a rollback may restore: each release's own, those after later changes by other commands
 * (`drifts`), and the one from before a deploy that is in progress.
 */
export const retainedContents = (view: Pick<View, 'list'>): readonly StackContent[] =>
  [...view.list('release')].flatMap(({ content, work, drifts = [] }) => [
    content,
    ...drifts,
    ...(work?.before ? [work.before] : []),
  ]);

/** Returns the job template with this name. The name must match in case too, as it does in permissions. */
export function jobTemplateNamed(view: View, name: string): Service | undefined {
  const found = view.serviceByName(name);
  return found?.spec.Name === name && isJobTemplate(found.spec) ? found : undefined;
}

/** Returns the tasks of a job's present run. */
export const tasksOfRun = (view: View, job: Service): readonly Task[] =>
  [...view.tasksOfService(job.id)].filter(({ run }) => run === jobRunOf(job));
