import type { Service } from '../../model/objects.ts';
import { isMeshPort, needsPublishedPort, portKey } from '../../model/ports.ts';
import type { NetworkAttachmentConfig, PortConfig, TaskSpec } from '../../model/spec.ts';
import { volumesSavedBy } from '../../spec/labels/backup.ts';
import { hasClientLabel } from '../../spec/labels/client.ts';
import { ownerNameOf } from '../../spec/labels/compose.ts';
import { httpRoutesOf } from '../../spec/labels/http.ts';
import { hasProtection } from '../../spec/labels/protect.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { kindRow, listIn } from './kind.ts';

/** Describes services for the store. Each index returns the keys under which `view.where('service', index, key)` finds a service. */
export const serviceKind = kindRow<Service>()({
  hasVersionOfSpec: true,
  indexes: {
    /** Names are unique without regard to case. */
    name: ({ spec }) => spec.Name.toLowerCase(),
    /** Every port that it publishes or should publish, as `tcp/8080`. */
    port: ({ spec, endpoint }) =>
      [...portsIn(spec.EndpointSpec?.Ports), ...portsIn(endpoint?.ports)]
        .filter((port) => !needsPublishedPort(port))
        .map(portKey),
    network: ({ spec }) =>
      listIn<NetworkAttachmentConfig>(
        (spec.TaskTemplate as TaskSpec | null | undefined)?.Networks,
      ).flatMap(({ Target }) => Target ?? []),
    /** Sidecars, by the name of their owner. */
    owner: ({ spec }) => ownerNameOf(spec.TaskTemplate)?.toLowerCase(),
    /** Backup jobs, by their volumes. */
    backup: ({ spec }) => volumesSavedBy(spec.TaskTemplate),
    /** Dispatched jobs, by the name of their template. */
    template: ({ dispatch }) => dispatch?.template,
    /** Dispatched jobs that have not finished, by the name of their template. */
    unfinished: ({ dispatch }) => (dispatch?.stage === 'finished' ? undefined : dispatch?.template),
    /** Services whose tasks are bus clients. This index, `routed` and `mesh` list all their services under one fixed key. */
    client: ({ spec }) => (hasClientLabel(spec.Labels) ? 'client' : undefined),
    /** Services with the label `natswarm.protect`, by their stack. A one-off job protects nothing. */
    protects: ({ spec, jobDigest }) =>
      jobDigest === undefined && hasProtection(spec.Labels) ? stackOf(spec.Labels) : undefined,
    /** The services of a replicated database, by its cluster. */
    quorum: ({ spec }) => quorumOf(spec),
    /** Services to which the HTTPS proxy routes requests. */
    routed: ({ spec }) => httpRoutesOf(spec.Labels) && 'routed',
    mesh: ({ endpoint }) => (portsIn(endpoint?.ports).some(isMeshPort) ? 'mesh' : undefined),
  },
});

const portsIn = (value: unknown): readonly PortConfig[] => listIn<PortConfig>(value);
