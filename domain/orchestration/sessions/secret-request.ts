import type { DependencySpec } from '../../model/dependency.ts';
import { containerName, type Task } from '../../model/objects.ts';
import type { EndpointSpec, Labels } from '../../model/spec.ts';
import { asOriginal } from '../../model/service-copy.ts';

/** The body of `/SecretProvider.GetSecret`, with Docker's names and numbers. Empty fields are left out. */
export interface SecretRequest {
  readonly SecretName: string;
  readonly SecretLabels?: Labels;
  readonly ServiceHostname?: string;
  readonly ServiceID?: string;
  readonly ServiceName?: string;
  readonly ServiceLabels?: Labels;
  readonly TaskID: string;
  readonly TaskName?: string;
  readonly TaskImage?: string;
  readonly NodeID?: string;
  readonly ServiceEndpointSpec?: object;
}

/** Describes the task that needs the secret to its driver. */
export function secretRequestOf(
  { Name, Labels: labels }: Pick<DependencySpec, 'Name' | 'Labels'>,
  task: Task,
): SecretRequest {
  const { Hostname, Image } = task.spec.ContainerSpec;
  const { serviceId, serviceName, serviceLabels } = asOriginal(task);
  return {
    SecretName: Name,
    TaskID: task.id,
    ...withoutEmptyFields({
      SecretLabels: labels,
      ServiceHostname: Hostname,
      ServiceID: serviceId,
      ServiceName: serviceName,
      ServiceLabels: serviceLabels,
      TaskName: containerName(task),
      TaskImage: Image,
      NodeID: task.nodeId,
    }),
    ...(task.endpoint && { ServiceEndpointSpec: endpointOf(task.endpoint) }),
  };
}

// Docker sends these enums as numbers, which are the positions in these lists.
const modes = ['vip', 'dnsrr'] as const;
const protocols = ['tcp', 'udp', 'sctp'] as const;
const publishModes = ['ingress', 'host'] as const;

const endpointOf = ({ Mode = 'vip', Ports = [] }: EndpointSpec): object =>
  withoutEmptyFields({
    Mode: modes.indexOf(Mode),
    Ports: Ports.map(({ Name, Protocol, TargetPort, PublishedPort, PublishMode }) =>
      withoutEmptyFields({
        Name,
        Protocol: protocols.indexOf(Protocol),
        TargetPort,
        PublishedPort,
        PublishMode: publishModes.indexOf(PublishMode),
      }),
    ),
  });

/** Removes the fields with empty values, like Go's `omitempty`. */
const withoutEmptyFields = <T extends object>(fields: T): Partial<T> =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]: [string, unknown]) =>
      typeof value === 'object' && value !== null ? Object.keys(value).length > 0 : Boolean(value),
    ),
  ) as Partial<T>;
