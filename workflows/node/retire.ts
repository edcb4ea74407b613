/**
 * Removes a node from the swarm for good, without losing data:
 *
 * 1. Refuse if the managers would lose their quorum, or if the node has data or services that cannot go elsewhere. These are among its
 *    *dependents*. The user may *abandon* such data with `--abandon`.
 * 2. Show the plan, and ask for confirmation.
 * 3. Empty the node: wait for its jobs, and move its images, volumes and tasks to other nodes.
 * 4. Demote it, make it leave the swarm, and remove it from the list of nodes.
 */
import { relative } from 'node:path';
import { findHost } from '../../client/daemon-request.ts';
import { Client } from '../../client/client.ts';
import { Interruption } from '../../client/interruption.ts';
import { knownServers } from '../../client/known-servers.ts';
import { progress, showStatus } from '../../client/progress.ts';
import { requireServiceHealth } from '../../client/service-health.ts';
import { waitFor } from '../../client/wait.ts';
import { needsUpgrade } from '../../domain/model/reason.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { section } from '../../lib/columns.ts';
import { followPush } from '../../sdk/image-push.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { pushLine } from '../push-image.ts';
import { rankTargetNodes, moveVolumes } from '../volume/move.ts';
import {
  type Dependents,
  Maintenance,
  type MaintenanceOptions,
  ManagerAccess,
  servicesText,
} from './maintenance.ts';
import {
  runsOldVersion,
  isReachable,
  type Member,
  nameOfMember,
  quorumObstacle,
  selectNodes,
  stepsFor,
} from './members.ts';
import { reachAll } from './reach.ts';
import { jobsText, pauseForJobs, runningJobsOn } from './running-jobs.ts';
import type { Server } from './server.ts';

export interface RetireOptions extends MaintenanceOptions {
  /** The paths and volumes whose data may be left behind. */
  readonly abandon?: readonly string[];
  readonly force?: boolean;
}

const unchanged = 'The node was not retired.';

/** Runs `natswarm node retire`. Each step reads from the swarm what is left to do, so an interrupted run can be resumed. */
export async function retireNode(name: string, options: RetireOptions): Promise<string> {
  const swarm = new Maintenance(new ManagerAccess(await findHost(options.host)), options);
  const nodes = await swarm.nodes();
  const [node] = selectNodes(nodes, [name]) as [Member];
  const otherManagers = nodes.filter((one) => one !== node && isReachable(one));
  const isLastManager = node.ManagerStatus && otherManagers.length === 0;
  const obstacle = isLastManager
    ? 'it is the last manager: promote another node first'
    : quorumObstacle(nodes, node.ID);
  if (obstacle) throw new Error(`${obstacle}\n${unchanged}`);
  const dependents = await swarm.call('node.dependents', { id: node.ID });
  const isDown = node.Status.State === 'down';
  const isDrained = node.Spec.Availability === 'drain';
  if (!isDown || isDrained) requireDispensable(dependents, options);
  // A node that is down can be retired only if it is a drained worker without volumes, as an interrupted run leaves it.
  const isEmptyWorker =
    isDrained && node.ManagerStatus === undefined && dependents.Volumes.length === 0;
  if (isDown && isEmptyWorker) {
    if (options.dryRun) return `${name} is empty and down, and would be removed.`;
    await abandonPaths(swarm, node, options);
    return remove(swarm, node);
  }
  if (isDown) throw new Error(downText(name, node, dependents));
  // A replicated database already lacks a member on another node, so this node's member must not stop.
  if (dependents.LacksMember) throw new Error(`${dependents.Obstacle}\n${unchanged}`);
  // A demoted node cannot remove itself, so if the command uses this node's API, it continues on another manager.
  const successor = node.ID === (await swarm.ownNodeId()) ? otherManagers[0] : undefined;
  const reach = async (one: Member): Promise<Server> => {
    const reachOptions = { manager: swarm.sendRequest, trust: options.trust ?? [], unchanged };
    return (await reachAll(stepsFor([one], 'retired'), reachOptions))[0]?.[0] as Server;
  };
  const server = await reach(node);
  const successorServer = successor && (await reach(successor));
  if (successorServer) swarm.access.host = successorServer.host;
  const images = await imagesOnlyOn(swarm, node);
  const jobs = jobsText(await runningJobsOn(swarm.access, node.ID));
  const plan = planText(node, dependents, images, jobs);
  if (node.ManagerStatus && otherManagers.length === 2)
    progress('Warning: the two remaining managers tolerate no failure. Add a third one.');
  if (options.dryRun) return `${plan}\n\n${unchanged}`;
  await requireServiceHealth(swarm.call);
  progress(plan);
  const isAgreed =
    options.force || (await isConfirmed('Its pinned services stop briefly.', 'retire this node'));
  if (!isAgreed) return unchanged;
  await emptyNode(swarm, node, images, options)
    .then(() => leave(swarm, server, node))
    .catch((error: unknown) => {
      throw server.failure(error, 'The node may be paused. Run the command again to continue.');
    });
  const isStillInSwarm = !canLeave(server);
  const message = await remove(swarm, node, isStillInSwarm);
  return [message, ...remainingSteps(server, successorServer)].join('\n');
}

/** Returns what is left for the user to do. `successorServer` is the manager that took over this command, if the retired node served it. */
function remainingSteps(server: Server, successorServer: Server | undefined): readonly string[] {
  const lines: string[] = [];
  if (!canLeave(server))
    lines.push(
      `Its disk is read-only, so it could not leave. If you keep the server, repair the disk, and run "${server.docker} swarm leave --force".`,
    );
  if (successorServer)
    lines.push(
      `This command's Docker context led to that node. For a new one, run "natswarm node add ${shellWord(successorServer.name)} --init".`,
    );
  return lines;
}

/** Returns the error for a node that is down and cannot be retired, with advice on restoring its volumes and removing it by force. */
function downText(name: string, node: Member, { Warnings = [] }: Dependents): string {
  const restore =
    Warnings.length > 0
      ? `${Warnings.join(' ')} Then restore any other`
      : 'If it is lost, restore its';
  const cause = runsOldVersion(node)
    ? `is down, and ${needsUpgrade}`
    : 'is down, so nothing can be moved. Start it';
  return `node ${name} ${cause}. ${restore} volumes with "natswarm volume restore --from ${shellWord(name)}", and run "docker node rm --force ${shellWord(name)}"`;
}

/** Throws if the node has unmovable data that the user has not abandoned, or services that fit no other node. */
function requireDispensable(dependents: Dependents, { abandon = [] }: RetireOptions): void {
  const isAbandoned = (name: string): boolean => abandon.some((one) => relative(one, name) === '');
  const data = dependents.Unmovable.filter(({ Name }) => !isAbandoned(Name));
  const confined = servicesText(dependents, 'confined');
  const lines = [
    ...section(
      'Only this node has this data. Copy it, and then add --abandon NAME for each:',
      data.map(({ Name, Reason }) => `${Name}: ${Reason}`),
    ),
    ...section(
      'These services fit no other node. Activate or add one, or change their constraints, reservations, host ports or replicas:',
      confined ? [confined] : [],
    ),
  ];
  if (lines.length > 0)
    throw new Error(['the node cannot be retired yet.', ...lines].map(printableLine).join('\n'));
}

/**
 * Lets replicas move away from the node's bind-mounted paths, whose data is then abandoned. It first checks again that `--abandon` names
 * all unmovable data, because a deploy may have added a bind mount since the last check.
 */
async function abandonPaths(
  swarm: Maintenance,
  { ID: id }: Member,
  options: RetireOptions,
): Promise<void> {
  const dependents = await swarm.call('node.dependents', { id });
  if (dependents.PinnedPaths === undefined) return;
  requireDispensable(dependents, options);
  await swarm.call('node.abandon', { id });
}

/** Returns the names of the images that no other node has with the same ID. `More` counts the images that a node's list omits. */
async function imagesOnlyOn(swarm: Maintenance, { ID }: Member): Promise<readonly string[]> {
  const lists = await swarm.call('image.list', {});
  const nodeList = lists.find(({ NodeID }) => NodeID === ID);
  if (nodeList === undefined || nodeList.Error || nodeList.More > 0)
    throw new Error(`cannot list all images of the node: ${nodeList?.Error ?? 'prune some'}`);
  const keyOf = (image: (typeof nodeList.Images)[number]): string => `${image.Name} ${image.ID}`;
  const otherLists = lists.filter((list) => list !== nodeList);
  const elsewhere = new Set(otherLists.flatMap(({ Images }) => Images.map(keyOf)));
  return nodeList.Images.filter((image) => !elsewhere.has(keyOf(image))).map(({ Name }) => Name);
}

function planText(
  node: Member,
  dependents: Dependents,
  images: readonly string[],
  jobs: string,
): string {
  return [
    `Retire ${nameOfMember(node)}: ${node.ManagerStatus ? 'drain, demote' : 'drain'} and remove it.`,
    ...section('Wait for these jobs:', jobs ? [jobs] : []),
    ...section('Copy these images:', images),
    ...section('Move these volumes:', dependents.Volumes),
    ...section(
      'Move these services:',
      dependents.Services.filter(({ Kind }) => Kind !== 'global').map(({ Name }) => Name),
    ),
    ...section(
      'Abandon this data:',
      dependents.Unmovable.map(({ Name }) => Name),
    ),
  ]
    .map(printableLine)
    .join('\n');
}

/** Pauses an active node, and waits for its jobs. An interruption or an error makes the node active again. */
async function pause(swarm: Maintenance, node: Member, options: RetireOptions): Promise<void> {
  const interruption = new Interruption('Interrupted. The node may still be paused.');
  const set = async (Availability: 'active' | 'pause'): Promise<void> => {
    if (node.Spec.Availability === 'active') await swarm.update(node, { Availability });
  };
  const wait = { limitMs: options.jobTimeout, cancellable: interruption.cancellable };
  await pauseForJobs(swarm.access, node, wait, {
    begin: () => set('pause'),
    undo: () => set('active'),
  }).finally(() => interruption.close());
}

/** Pauses the node, copies `images` to another node, moves the volumes and tasks away, drains the node, and waits for the services. */
async function emptyNode(
  swarm: Maintenance,
  node: Member,
  images: readonly string[],
  options: RetireOptions,
): Promise<void> {
  const client = new Client(swarm.access.host);
  const [imageTarget] = await rankTargetNodes(client, node.ID);
  if (imageTarget === undefined) throw new Error('no other node is active');
  const dependents = await swarm.call('node.dependents', { id: node.ID });
  const awaited = new Map(await swarm.healthBaseline(node, dependents));
  // Global services are not awaited, because such a service may have no other node to run on.
  for (const { Name, Kind } of dependents.Services) if (Kind === 'global') awaited.delete(Name);
  await pause(swarm, node, options);
  for (const image of images) {
    showStatus(`copying image ${image}`);
    const pushes = await followPush(swarm.call, image, { nodes: [imageTarget] }, () => false);
    const failed = pushes.find(({ State }) => State === 'failed');
    if (failed) throw new Error(`image ${image} was not copied: ${pushLine(failed)}`);
  }
  await abandonPaths(swarm, node, options);
  await moveVolumes(client, '', { from: node.ID, ...(options.host && { host: options.host }) });
  await swarm.evacuate(node, awaited);
  // a deploy may have added something meanwhile
  const remaining = await swarm.call('node.dependents', { id: node.ID });
  requireDispensable(remaining, options);
  if (remaining.Volumes.length > 0)
    throw new Error(`it is still the home of ${remaining.Volumes.join(', ')}`);
  await swarm.drain(node);
  await swarm.untilHealthy(node, awaited);
}

/** Reports whether the server can run `swarm leave`, which has to write to its state directory. */
const canLeave = ({ facts }: Server): boolean => facts.readOnlyState === undefined;

/** Demotes the node if it is a manager, and makes it leave the swarm, unless its state directory is read-only. */
async function leave(swarm: Maintenance, server: Server, node: Member): Promise<void> {
  const until = (what: string, isDone: (one: Member) => boolean) => {
    const check = () =>
      swarm.sendRequest<Member>('GET', `/nodes/${node.ID}`).then(
        (one) => isDone(one) || undefined,
        () => undefined,
      );
    return waitFor(`${nameOfMember(node)} ${what}`, check, 120);
  };
  if (node.Spec.Role === 'manager') await swarm.update(node, { Role: 'worker' });
  await until('to become a worker', ({ ManagerStatus }) => ManagerStatus === undefined);
  if (!canLeave(server)) return;
  await server.sendRequest('POST', '/swarm/leave?force=true');
  await until('to leave', ({ Status }) => Status.State !== 'ready');
}

/** Removes the node from the swarm and from this workstation's known servers. Returns the final message. */
async function remove(swarm: Maintenance, node: Member, force = false): Promise<string> {
  await swarm.sendRequest('DELETE', `/nodes/${node.ID}?force=${force}`);
  knownServers().update((all) => all.filter(({ nodeId }) => nodeId !== node.ID));
  return `Retired ${nameOfMember(node)}. Its disk keeps the old copies of its volumes; erase it before you give the server away.`;
}
