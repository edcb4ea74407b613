import { join } from 'node:path';
import { compareText } from '../../domain/common/ids.ts';
import type { ApiNode, ApiService, ApiTask } from '../../domain/model/docker-api.ts';
import { nodeMatches, parseConstraints } from '../../domain/spec/constraint.ts';
import { asNode, hostnameOf } from '../../domain/model/api-node.ts';
import { pathWithin, realPath } from '../read/project-path.ts';
import type { ComposeService } from './service.ts';

/*
 * A service that mounts from the project directory is pinned, with a `node.id==` constraint, to the node that has the data:
 *
 * 1. A deployed service keeps its node and its paths on that node, whichever machine deploys it. A new service that mounts the same
 *    paths as a pinned service is pinned to the same node.
 * 2. Any other service is pinned to the node on which the deploy runs.
 * 3. Only the Compose file can move or drop the pin: with constraints that exclude the node, or by spreading the service's replicas.
 */

export interface PinTarget {
  readonly projectDir: string;
  /** The node that has the project's directory; undefined for a remote daemon. */
  readonly here: ApiNode | undefined;
  readonly nodes: readonly ApiNode[];
  /** The stack's present services and tasks. */
  readonly services: readonly ApiService[];
  readonly tasks: readonly ApiTask[];
  readonly warn: (line: string) => void;
}

export interface PinRequest {
  readonly name: string;
  readonly service: ComposeService;
  readonly deployed: ApiService | undefined;
  /** The sources of the project's bind mounts from outside its directory. */
  readonly hostPaths: readonly string[];
}

/** Where a deployed service has the project directory. */
interface Location {
  readonly nodeId: string;
  readonly dir: string;
}

const pinPrefix = 'node.id==';

const constraintsOf = ({ deploy }: ComposeService): readonly string[] =>
  deploy?.placement?.constraints ?? [];

/** Reports whether the placement constraints in the service's Compose file admit the node. */
const allows = (service: ComposeService, node: ApiNode | undefined): node is ApiNode =>
  node !== undefined && nodeMatches(parseConstraints(constraintsOf(service)), asNode(node));

/** Returns the service pinned to a node by the rules above, or unchanged if it needs no pin. */
export function withPin(request: PinRequest, target: PinTarget): ComposeService {
  const { service } = request;
  const { here, nodes, projectDir } = target;
  const mounts = (service.volumes ?? []).filter((one) => pathWithin(projectDir, one) !== undefined);
  // The other placement options, `preferences` and `max_replicas_per_node`, ask for replicas on several nodes (rule 3).
  const { constraints: _, ...spreading } = service.deploy?.placement ?? {};
  const isSpread = Object.keys(spreading).length > 0 && (service.deploy?.replicas ?? 1) > 1;
  if (mounts.length === 0 || isSpread) return service;

  const [location, ...others] = locationsOf(request, target);
  // The service runs on several nodes, so all of them have the directory.
  if (others.length > 0) return service;
  if (location !== undefined) {
    // The node is found by constraint rather than by ID, because after a restore of the swarm a new server stands in for the old one.
    const pin = parseConstraints([pinPrefix + location.nodeId]);
    const node = nodes.find((one) => nodeMatches(pin, asNode(one)));
    const hasWritableMount = mounts.some(({ read_only }) => !read_only);
    if (node === undefined && hasWritableMount) requireNewNode(request, location);
    if (allows(service, node)) return pinnedToExisting(node, location.dir, request, target);
  }

  if (!allows(service, here)) return service;
  return pinnedTo(here, service, projectDir);
}

/** Reports whether a node already has the service's project directory. */
export const keepsProjectDir = (request: PinRequest, target: PinTarget): boolean =>
  locationsOf(request, target).length > 0;

/** Throws unless the Compose file names a replacement for the removed node, so that the service does not start without its data. */
function requireNewNode({ name, service }: PinRequest, { nodeId, dir }: Location): void {
  if (constraintsOf(service).some((one) => /^\s*node\.(?:id|hostname)\s*==/i.test(one))) return;
  throw new Error(
    `service ${name} has its data in ${dir} on node ${nodeId}, which was removed: restore the data on another node, and add "node.hostname==NODE" to the service's deploy.placement.constraints`,
  );
}

/** Pins a service to the node that already has its project directory at `dir`, and points its mounts at that directory. */
function pinnedToExisting(
  node: ApiNode,
  dir: string,
  { name, service, deployed, hostPaths }: PinRequest,
  { here, projectDir, warn }: PinTarget,
): ComposeService {
  const isHere = node.ID === here?.ID;
  // A different directory on this node is another checkout. Compose would mount the current checkout's files, so the mounts stay unchanged.
  if (isHere && realPath(dir) !== realPath(projectDir)) return pinnedTo(node, service, projectDir);
  if (!isHere)
    warn(
      `Warning: ${name} stays on node ${hostnameOf(node)} and mounts from ${dir} there, not from this machine. To move it, copy the data and add a placement constraint.`,
    );
  const deployedMounts = (deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    ({ Source = '' }) => !hostPaths.includes(Source),
  );
  const volumes = (service.volumes ?? []).map((mount) => {
    const path = pathWithin(projectDir, mount);
    if (path === undefined) return mount;
    // On another node, a deployed mount keeps its source, which need not be under `dir`. For example, a link to shared data may be in an
    // earlier checkout than the service's other mounts.
    const deployedMount = isHere
      ? undefined
      : deployedMounts.find(
          ({ Source = '', Target }) => Target === mount.target && Source.endsWith(`/${path}`),
        );
    // A stack file needs `$` escaped as `$$`.
    const source = (deployedMount?.Source ?? join(dir, path)).replaceAll('$', () => '$$');
    return { ...mount, source, 'x-project-path': path, 'x-on-pinned-node': !isHere };
  });
  return pinnedTo(node, { ...service, volumes }, projectDir);
}

/** Adds the `node.id==` constraint, and records the project-relative path of each mount from the project directory. */
function pinnedTo({ ID }: ApiNode, service: ComposeService, projectDir: string): ComposeService {
  const volumes = (service.volumes ?? []).map((mount) => {
    const path = pathWithin(projectDir, mount);
    return path === undefined ? mount : { 'x-project-path': path, ...mount };
  });
  const constraints = [...constraintsOf(service), `${pinPrefix}${ID}`];
  const placement = { ...service.deploy?.placement, constraints };
  return { ...service, volumes, deploy: { ...service.deploy, placement } };
}

/** Returns the nodes and paths at which the deployed stack already has this service's project directory. */
function locationsOf(request: PinRequest, target: PinTarget): readonly Location[] {
  const { service, deployed } = request;
  const dir = deployed && projectDirOf(deployed, request, target);
  // A service that mounts nothing from the project yet joins the first pinned service that mounts one of the same paths (rule 1).
  if (deployed === undefined || dir === undefined)
    return locationsOfPinnedServices(request, target).slice(0, 1);
  const pin = pinOf(deployed, constraintsOf(service));
  if (pin !== undefined) return [{ nodeId: pin, dir }];
  // The service is deployed without a pin. If its constraints exclude this node, it needs no location: the constraints alone place it.
  // Otherwise rule 2 would pin it to this node, away from its data. To prevent that, the nodes on which it last ran are returned.
  if (!allows(service, target.here)) return [];
  return lastNodesOf(deployed, target).map((nodeId) => ({ nodeId, dir }));
}

/** Returns the locations of the stack's pinned services that mount one of the requested project paths. */
function locationsOfPinnedServices(request: PinRequest, target: PinTarget): readonly Location[] {
  return target.services.flatMap((deployed) => {
    const nodeId = pinOf(deployed, []);
    const dir = projectDirOf(deployed, request, target);
    return nodeId === undefined || dir === undefined ? [] : { nodeId, dir };
  });
}

/** Returns the node ID of the pin that an earlier deploy added, ignoring the Compose file's own constraints. */
function pinOf({ Spec }: ApiService, fileConstraints: readonly string[]): string | undefined {
  const added = [...(Spec.TaskTemplate.Placement?.Constraints ?? [])];
  for (const one of fileConstraints) if (added.includes(one)) added.splice(added.indexOf(one), 1);
  return added.findLast((one) => one.startsWith(pinPrefix))?.slice(pinPrefix.length);
}

/** Returns the directory from which a deployed service mounts one of the requested project paths. */
function projectDirOf(
  { Spec }: ApiService,
  { service, hostPaths }: PinRequest,
  { projectDir }: PinTarget,
): string | undefined {
  const binds = (Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    ({ Type, Source = '' }) => Type === 'bind' && !hostPaths.includes(Source),
  );
  const matches = (service.volumes ?? []).flatMap((mount) => {
    const path = pathWithin(projectDir, mount);
    return binds.flatMap(({ Source = '', Target }) => {
      const isSameTarget = Target === mount.target;
      // The empty path is the project directory itself, which can be recognized only by its target in the container.
      if (path === '' && isSameTarget) return { dir: Source, isSameTarget };
      const dir = path && dirAbove(path, Source);
      return dir ? { dir, isSameTarget } : [];
    });
  });
  return (matches.find(({ isSameTarget }) => isSameTarget) ?? matches[0])?.dir;
}

/**
 * Infers the project directory from a deployed mount's `source`, if that source is the project path `path`, a parent of it, or a path
 * inside it. For the path `data/db`, the sources `/app/data/db`, `/app/data` and `/app/data/db/wal` all give `/app`.
 */
function dirAbove(path: string, source: string): string | undefined {
  const parts = path.split('/');
  const ancestors = parts.map((_, i) => parts.slice(0, parts.length - i).join('/'));
  const mounted = ancestors.find((one) => source.endsWith(`/${one}`));
  const end = mounted ? source.length - mounted.length - 1 : source.lastIndexOf(`/${path}/`);
  return end > 0 ? source.slice(0, end) : undefined;
}

/** Returns the nodes on which a service runs, or else the one on which it last ran. */
export function lastNodesOf({ ID }: ApiService, { tasks, nodes }: PinTarget): readonly string[] {
  const serviceTasks = tasks.filter(
    ({ ServiceID, NodeID }) => ServiceID === ID && nodes.some((node) => node.ID === NodeID),
  );
  const running = serviceTasks.filter(({ Status }) => Status.State === 'running');
  const ended = serviceTasks
    .filter(({ Status }) => ['complete', 'failed', 'shutdown'].includes(Status.State))
    .toSorted((a, b) => compareText(a.CreatedAt, b.CreatedAt));
  const latestTasks = running.length > 0 ? running : ended.slice(-1);
  return [...new Set(latestTasks.map(({ NodeID = '' }) => NodeID))];
}
