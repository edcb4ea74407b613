import type { Service, Task } from './objects.ts';

const shared = ['spec', 'serviceName', 'serviceLabels', 'endpoint'] as const;

/** The fields that all tasks of one version of a service share. They are stored and sent once. */
export type Template = Pick<Task, 'serviceId' | 'specVersion' | (typeof shared)[number]>;
export type OwnPart<T extends Partial<Task> = Task> = Omit<T, (typeof shared)[number]>;

export const templateKey = (task: Pick<Task, 'serviceId' | 'specVersion'>): string =>
  `${task.serviceId}.${task.specVersion}`;

/** Extracts the template from a task. */
export const templateOf = (task: Omit<Task, 'meta'>): Template => ({
  serviceId: task.serviceId,
  specVersion: task.specVersion,
  spec: task.spec,
  serviceName: task.serviceName,
  serviceLabels: task.serviceLabels,
  ...(task.endpoint !== undefined && { endpoint: task.endpoint }),
});

/** Builds the template for new tasks of a service's present version. */
export const templateFrom = ({ id, spec, specVersion }: Omit<Service, 'meta'>): Template => ({
  serviceId: id,
  specVersion,
  spec: spec.TaskTemplate,
  serviceName: spec.Name,
  serviceLabels: spec.Labels,
  ...(spec.EndpointSpec !== undefined && { endpoint: spec.EndpointSpec }),
});

/** Returns a task without the fields that its template supplies. `taskFrom` joins the two parts again. */
export function ownPartOf<T extends Omit<Task, 'meta'>>(task: T): OwnPart<T> {
  const { spec: _spec, serviceName: _name, serviceLabels: _labels, endpoint: _end, ...own } = task;
  return own;
}

export const taskFrom = (own: OwnPart, template: Template): Task => ({ ...own, ...template });
