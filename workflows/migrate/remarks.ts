import { serviceView } from '../../api/view/service.ts';
import type { ApiCluster, Spec } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import { clusterDefaults } from '../../domain/spec/cluster.ts';
import type { FoundSwarm } from './found.ts';
import { constraintsOf, isPresent, isRoleConstraint } from './hold.ts';
import { isDefaultIngress } from './ingress.ts';
import { lostFields } from './lost-fields.ts';
import { needsSocket } from './socket.ts';

// The remarks of a migration plan: what will differ in the new swarm, and what is left to the user.

const notCopied = (what: string, paths: readonly string[]): readonly string[] =>
  paths.length === 0 ? [] : [`${what}: not copied: ${paths.join(', ')}`];

/** Returns a remark about the fields of a service's spec that the new swarm would drop or change. */
export function serviceRemarks(before: Spec, spec: ServiceSpec): readonly string[] {
  const meta = { version: 0, createdAt: 0, updatedAt: 0 };
  const after = serviceView({ id: '', meta, spec, specVersion: 1 }).Spec;
  return notCopied(`service ${before.Name}`, lostFields(before, after));
}

/** Returns a remark about the swarm settings that the new swarm would drop or change. `copied` has the exported settings. */
export function clusterRemarks({ Spec }: ApiCluster, copied: object): readonly string[] {
  // Autolock and the CA settings are left out, because `remarksOn` covers them.
  const { EncryptionConfig: _, CAConfig: _ca, ...settings } = Spec;
  return notCopied('swarm settings', lostFields(settings, { ...clusterDefaults, ...copied }));
}

function networkRemarks(found: FoundSwarm): readonly string[] {
  const ingress = found.networks.find(({ Ingress }) => Ingress);
  const ports =
    'open 7947/tcp between managers and 7948/tcp between all nodes: a firewall that is set up for Docker Swarm blocks both';
  const encryption =
    'all overlay traffic is encrypted, so each node needs WireGuard; "migrate switch --no-encrypt" turns that off';
  return [
    ...(found.nodes.length > 1 && !found.isNatswarm ? [ports, encryption] : []),
    ...(ingress === undefined || isDefaultIngress(ingress, found)
      ? ['the new swarm has a default ingress network with its own subnet']
      : []),
    'IDs, virtual IPs, join tokens and certificates are new; task history and the specs for a rollback are not copied',
  ];
}

const remarkFor = (names: readonly string[], remark: string): readonly string[] =>
  names.length === 0 ? [] : [`${names.join(', ')}: ${remark}`];

/** Returns the remarks on the swarm as a whole: roles, CSI volumes, the Docker socket, registries, autolock, CAs and networks. */
export function remarksOn(found: FoundSwarm): string[] {
  const { cluster, services, volumes } = found;
  const withSocket = services.filter(({ Spec }) => needsSocket(Spec)).map(({ Spec }) => Spec.Name);
  // An image name whose first part has a dot or a port names a registry, which may need credentials.
  const withRegistry = services
    .filter(({ Spec }) => /^[^/.:]*[.:][^/]*\//.test(Spec.TaskTemplate.ContainerSpec?.Image ?? ''))
    .map(({ Spec }) => Spec.Name);
  const withRole = services
    .filter(({ Spec }) => constraintsOf(Spec).some(isRoleConstraint))
    .map(({ Spec }) => Spec.Name);
  const hasWorker = found.nodes.some((node) => isPresent(node) && node.Spec.Role === 'worker');
  return [
    ...remarkFor(
      hasWorker ? withRole : [],
      'the first node becomes a manager, so node.role selects other nodes until you demote it. Services with local data or host ports are held on their nodes; others may move or stay pending. The migration ends by printing how to restore the roles and release the services',
    ),
    ...remarkFor(
      volumes.map(({ Name }) => Name),
      'never remove these volumes in the old swarm, which would delete their data; their plugins must be on every manager of the new one',
    ),
    ...remarkFor(
      found.isNatswarm ? [] : withSocket,
      'natswarm takes /run/docker.sock on each node, so that these mounts reach the new swarm. That restarts the engine; where standalone containers would stop, switch only warns',
    ),
    ...remarkFor(
      withRegistry,
      'private registry credentials cannot be copied; set them again with docker service update --with-registry-auth SERVICE',
    ),
    ...(cluster.Spec.EncryptionConfig?.AutoLockManagers === true
      ? ['autolock stays on, with a new unlock key, which the first node prints']
      : []),
    ...((cluster.Spec.CAConfig?.ExternalCAs as readonly object[] | undefined)?.length
      ? ['external CAs are not copied: set them with docker swarm ca --external-ca']
      : []),
    ...networkRemarks(found),
  ];
}
