import { asNode, hostnameOf } from '../../domain/model/api-node.ts';
import { nodeMatches, parseConstraints } from '../../domain/spec/constraint.ts';
import type { ApiMount, ApiNode, ApiService } from '../../domain/model/docker-api.ts';
import type { FoundSwarm } from './found.ts';

export interface ServiceHold {
  readonly service: ApiService;
  /** Hostnames of the nodes where it runs. */
  readonly nodes: readonly string[];
  readonly constraints: readonly string[];
}

/**
 * Services that must not start on another node during the migration: their data would stay behind, or two tasks would write to the same
 * files.
 * @param once names of other services that must not run twice
 */
export function holdsOf(found: FoundSwarm, once: readonly string[] = []): readonly ServiceHold[] {
  return found.services
    .filter(({ Spec }) => Spec.Mode.Replicated !== undefined)
    .filter(({ Spec }) => hasData(Spec) || once.includes(Spec.Name))
    .flatMap((service): ServiceHold[] => {
      const on = new Set(
        found.tasks.filter(({ ServiceID }) => ServiceID === service.ID).map(({ NodeID }) => NodeID),
      );
      const fitting = fittingNodes(service, found.nodes);
      const [holding, others] = [
        fitting.filter(({ ID }) => on.has(ID)).map(hostnameOf),
        fitting.filter(({ ID }) => !on.has(ID)).map(hostnameOf),
      ];
      if (holding.length === 0 || others.length === 0) return [];
      const constraints =
        holding.length === 1
          ? [`node.hostname==${holding[0]}`]
          : others.map((name) => `node.hostname!=${name}`);
      return [{ service, nodes: holding, constraints }];
    });
}

/** Throws for a service with local data that could start on several nodes, if no task shows which of them has the data. */
export function requireKnownHome(service: ApiService, { tasks, nodes }: FoundSwarm): void {
  const { Name, Mode, TaskTemplate } = service.Spec;
  const mount = TaskTemplate.ContainerSpec?.Mounts?.find((one) => isData(one) && !isShared(one));
  const fitting = fittingNodes(service, nodes);
  const isPlaced = tasks.some(
    ({ ServiceID, NodeID }) => ServiceID === service.ID && fitting.some(({ ID }) => ID === NodeID),
  );
  if (Mode.Replicated !== undefined && mount !== undefined && fitting.length > 1 && !isPlaced)
    throw new Error(
      `it has no task, so the node with its data (${mount.Source}) is unknown. Pin it first: docker service update --constraint-add node.hostname==NODE ${Name}`,
    );
}

function isShared({ Type, VolumeOptions }: ApiMount): boolean {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  return (
    Type === 'cluster' ||
    (Name || 'local') !== 'local' ||
    /^(nfs|cifs)/.test(Options?.['type'] ?? '')
  );
}

/** The nodes that its constraints allow. */
export function fittingNodes({ Spec }: ApiService, nodes: readonly ApiNode[]): readonly ApiNode[] {
  const wanted = parseConstraints(Spec.TaskTemplate.Placement?.Constraints ?? []);
  return nodes.filter((node) => isPresent(node) && nodeMatches(wanted, asNode(node)));
}

/** A node that has left or was lost stays in the list until it is removed. */
export const isPresent = ({ Status }: ApiNode): boolean => Status.State !== 'down';

export const hasData = ({ TaskTemplate }: ApiService['Spec']): boolean =>
  (TaskTemplate.ContainerSpec?.Mounts ?? []).some(isData);

/** Whether the service writes data that it needs at its next start. Sockets do not count. */
const isData = ({ Type, Source = '', ReadOnly }: ApiMount): boolean =>
  Type !== 'tmpfs' && ReadOnly !== true && Source !== '' && !Source.endsWith('.sock');
