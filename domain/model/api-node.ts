import type { ApiNode } from './docker-api.ts';
import type { Node } from './objects.ts';

export const hostnameOf = ({ Description }: ApiNode): string => Description.Hostname;

/** Converts a node from the API into a `Node` with just enough attributes to evaluate placement constraints. */
export function asNode({ ID, Spec, Description, Status }: ApiNode): Node {
  const { Architecture = '', OS = '' } = Description.Platform ?? {};
  return {
    id: ID,
    meta: { version: 0, createdAt: 0, updatedAt: 0 },
    role: Spec.Role,
    spec: { Role: Spec.Role, Availability: 'active', Labels: Spec.Labels ?? {} },
    status: { state: 'ready', message: '', addr: Status.Addr ?? '' },
    description: {
      hostname: Description.Hostname,
      platform: { architecture: Architecture, os: OS },
      resources: { nanoCpus: 0, memoryBytes: 0 },
      engine: { version: '', labels: Description.Engine?.Labels ?? {}, plugins: [] },
    },
  };
}
