/**
 * Reboots nodes one at a time. In its *turn*, a node is emptied, rebooted over SSH, and given its tasks back. The next turn begins when
 * the services run as well as before.
 *
 * Two node labels record the progress, so that an interrupted run can be resumed:
 * - `boot` *marks* every selected node at the start. Its value is the server's boot ID, which tells whether the reboot has happened.
 * - `availability` is set when the node's turn begins.
 */
import { findHost } from '../../client/daemon-request.ts';
import { progress, showStatus } from '../../client/progress.ts';
import { requireServiceHealth } from '../../client/service-health.ts';
import { outcomeOf, SshConnection, sshFailed } from '../../client/ssh.ts';
import { userMessage } from '../../client/user-message.ts';
import { waitFor } from '../../client/wait.ts';
import { needsUpgrade } from '../../domain/model/reason.ts';
import { rebootLabels } from '../../domain/spec/labels/reboot.ts';
import { counted, listed } from '../../domain/common/words.ts';
import { Interruption } from '../../client/interruption.ts';
import { Maintenance, type MaintenanceOptions, ManagerAccess } from './maintenance.ts';
import {
  runsOldVersion,
  type Member,
  nameOfMember,
  quorumObstacle,
  selectNodes,
  serverAddress,
  type Step,
  stepsFor,
} from './members.ts';
import { labelOf, RebootTurn } from './reboot-turn.ts';
import { beforeRestart, type Reached, reachAll, unlock } from './reach.ts';
import { destinationsOf } from './record.ts';
import { type JobWait, jobsText, runningJobsOn } from './running-jobs.ts';
import { outputOf, Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface RebootOptions extends MaintenanceOptions {
  readonly all?: boolean;
}

const limitS = { boot: 900, daemon: 120 } as const;

/** Runs `natswarm node reboot`. It checks all selected nodes before it changes any. */
export async function rebootNodes(
  names: readonly string[],
  options: RebootOptions,
): Promise<string> {
  const hasNames = names.length > 0;
  const isAll = options.all === true;
  if (hasNames === isAll) throw new Error('either name the nodes to reboot, or add --all');
  const swarm = new Maintenance(new ManagerAccess(await findHost(options.host)), options);
  const nodes = await swarm.nodes();
  const selected = selectNodes(nodes, names);
  const markedNodes = selected.filter((node) => labelOf(node, 'boot') !== undefined);
  const ownId = await swarm.ownNodeId();
  const isContinued = isAll && markedNodes.length > 0;
  if (isContinued)
    progress(`Continuing the interrupted reboot of ${listed(markedNodes.map(nameOfMember))} only.`);
  const { tunnel, url } = swarm.access.host;
  const runsOnManager = tunnel === undefined && url.startsWith('unix:');
  const steps = stepsFor(isContinued ? markedNodes : selected, 'rebooted', (node) => {
    if (runsOnManager && node.ID === ownId)
      throw new Error('this command runs on that node; run it on a workstation or another manager');
  });
  const ordered = interruptedFirst(steps);
  const obstacle = quorumObstacle(nodes, ordered[0]?.node.ID ?? '');
  if (obstacle !== undefined) throw new Error(`${obstacle}\nNo node was rebooted.`);
  if (!options.dryRun) await requireServiceHealth(swarm.call);
  await checkDependents(
    swarm,
    ordered.map(({ node }) => node),
  );
  const checked = await reachAll(ordered, {
    manager: swarm.sendRequest,
    trust: options.trust ?? [],
    unchanged: 'No node was rebooted.',
  });
  if (options.dryRun) {
    const plans = await Promise.all(checked.map(([, node]) => planFor(swarm, node)));
    return [...plans, 'No node was rebooted.'].join('\n');
  }
  const interruption = new Interruption('Interrupted. Run the command again to continue.');
  for (const [{ facts }, node] of checked)
    if (!markedNodes.includes(node))
      await swarm.update(node, {}, { [rebootLabels.boot]: facts.boot });
  const total = counted(checked.length, 'node');
  for (const [done, [server, node]] of checked.entries()) {
    const advice = `after finishing ${done} of ${total}. Services of ${nameOfMember(node)} may be stopped. Run the command again to continue.`;
    interruption.enter(`Interrupted ${advice}`);
    // If the first node's wait for jobs fails or is interrupted, nothing was stopped yet. So no reboot is left marked for resuming.
    const isFirst = done === 0 && markedNodes.length === 0;
    const unmark = (error: unknown): Promise<never> => unmarkAndThrow(swarm, checked, error);
    const jobWait: JobWait = {
      limitMs: options.jobTimeout,
      cancellable: (step) =>
        interruption.cancellable((signal) => (isFirst ? step(signal).catch(unmark) : step(signal))),
    };
    await reboot(swarm, server, node, jobWait, node.ID === ownId).catch((error: unknown) => {
      throw server.failure(error, `Stopped ${advice}`);
    });
  }
  return `Rebooted ${total}. To spread the tasks again, run "natswarm rebalance".`;
}

/** Reports whether an earlier run was interrupted during this node's turn. */
const isInterrupted = (node: Member): boolean => Boolean(labelOf(node, 'availability'));

/** Moves an interrupted node to the front, because it may be needed for the quorum. */
const interruptedFirst = (steps: readonly Step[]): readonly Step[] =>
  steps.toSorted((a, b) => Number(isInterrupted(b.node)) - Number(isInterrupted(a.node)));

/** Removes the nodes' `boot` labels and rethrows `error`. A failed removal is ignored, because `error` is the error to report. */
async function unmarkAndThrow(
  swarm: Maintenance,
  reached: readonly Reached[],
  error: unknown,
): Promise<never> {
  for (const [, node] of reached)
    await swarm.update(node, {}, { [rebootLabels.boot]: undefined }).catch(() => undefined);
  throw error;
}

/** Throws if some node's tasks could not be stopped now. A node whose reboot was interrupted is not checked, as it must be finished. */
async function checkDependents(swarm: Maintenance, nodes: readonly Member[]): Promise<void> {
  const untouchedNodes = nodes.filter((node) => !isInterrupted(node));
  for (const node of untouchedNodes) {
    // The managers refuse a node whose version is too old, so they cannot stop its tasks.
    if (node.Status.State === 'down' && runsOldVersion(node))
      throw new Error(`${nameOfMember(node)} ${needsUpgrade}\nNo node was rebooted.`);
    const found = await swarm.call('node.dependents', { id: node.ID });
    // `LacksMember`: a replicated database lacks a member. That is tolerated while an interrupted node is selected, because the missing
    // member may be on that node. Each node is checked again before its drain.
    const mayResolveItself = found.LacksMember && untouchedNodes.length < nodes.length;
    if (found.Obstacle && !mayResolveItself)
      throw new Error(`${nameOfMember(node)}: ${found.Obstacle}\nNo node was rebooted.`);
    if (node.Status.State === 'down') continue;
    for (const warning of found.Warnings ?? []) progress(`Warning: ${warning}`);
  }
}

/** Returns a node's line for `--dry-run`: the jobs to wait for, and the services that move or stop. */
async function planFor(swarm: Maintenance, node: Member): Promise<string> {
  if (isInterrupted(node)) return `${nameOfMember(node)}: finish its interrupted reboot`;
  const dependents = await swarm.call('node.dependents', { id: node.ID });
  const running = await runningJobsOn(swarm.access, node.ID);
  const jobs = jobsText(running);
  const services = dependents.Services.filter(
    ({ Name }) => !running.some((job) => job.Name === Name),
  );
  const movable = services.filter(({ Kind, HasData }) => Kind === 'stateless' && !HasData);
  const unmovable = services.filter((service) => !movable.includes(service));
  const moving = movable.map(({ Name }) => Name).join(', ');
  const stopping = unmovable.map(({ Name }) => Name).join(', ');
  const steps: string[] = [];
  if (jobs) steps.push(`wait for ${jobs}`);
  if (moving) steps.push(`move ${moving}`);
  if (stopping) steps.push(`stop ${stopping}`);
  steps.push('reboot');
  return `${nameOfMember(node)}: ${steps.join('; ')}`;
}

/** Empties, reboots and refills one node, or resumes that. `servesThisCommand` is true if the command itself uses this node's API. */
async function reboot(
  swarm: Maintenance,
  serverBeforeBoot: Server,
  node: Member,
  jobWait: JobWait,
  servesThisCommand: boolean,
): Promise<void> {
  const turn = await RebootTurn.of(swarm, node);
  let server = serverBeforeBoot;
  // An unchanged boot ID means that the reboot is still to be done. Otherwise an interrupted run has already rebooted the server.
  const currentBootId = serverBeforeBoot.facts.boot;
  const markedBootId = labelOf(node, 'boot') ?? currentBootId;
  if (markedBootId === currentBootId) {
    const key = await beforeRestart(serverBeforeBoot, node, swarm.sendRequest);
    await turn.vacate(jobWait);
    const obstacle = quorumObstacle(await swarm.nodes(), node.ID);
    if (obstacle !== undefined) throw new Error(obstacle);
    server = await restart(serverBeforeBoot);
    await untilStarted(server, key);
    if (servesThisCommand) swarm.access.host = server.host;
  } else {
    // The unlock key is sent only to a destination that this workstation has recorded for the node, because a label may lead anywhere.
    const isRecorded = destinationsOf(node).includes(server.name);
    await untilStarted(
      server,
      isRecorded ? await swarm.sendRequest('GET', '/swarm/unlockkey') : undefined,
    );
  }
  await untilReady(server, swarm.sendRequest);
  await turn.refill();
  server.report('rebooted and ready');
}

/** Reboots a server, and resolves with a new connection to it after its boot. */
async function restart(serverBeforeBoot: Server): Promise<Server> {
  serverBeforeBoot.report('rebooting');
  const outcome = await outcomeOf(serverBeforeBoot.start(['systemctl', 'reboot']));
  // The reboot may cut the SSH connection, which is no error. `outputOf` throws for any other failure.
  if (outcome.code !== sshFailed) outputOf(outcome, 'systemctl reboot');
  const address = serverAddress(serverBeforeBoot.name);
  const isBatch = !process.stdin.isTTY;
  let lastFailure = '';
  const check = async (): Promise<Server | undefined> => {
    try {
      await SshConnection.to(address, { isBatch, isRetry: true });
      const server = await Server.connect(address, isBatch, () => undefined);
      if (server.facts.boot !== serverBeforeBoot.facts.boot) return server;
      lastFailure = 'it has not shut down';
    } catch (error) {
      lastFailure = userMessage(error);
      // The remedy is cut off, because most errors go away once the server has booted.
      showStatus(`… ${lastFailure.replace(/\. [A-Z].*/s, '')}`);
    }
    return undefined;
  };
  return waitFor(`${serverBeforeBoot.name} to boot`, check, limitS.boot).catch((error: unknown) => {
    throw new Error(`${userMessage(error)}: ${lastFailure}`, { cause: error });
  });
}

/** Waits for the server's daemon after a boot, and unlocks it with `key` if autolock has locked it. */
async function untilStarted(server: Server, key: object | undefined): Promise<void> {
  const check = () => server.swarm().catch(() => undefined);
  await waitFor(`natswarm on ${server.name} to start`, check, limitS.daemon).catch(() => {
    throw new Error(
      'the server has booted, but natswarm does not run; see "systemctl status natswarm" there',
    );
  });
  await unlock(server, key);
}
