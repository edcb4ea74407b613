import { findHost } from '../../client/ask-daemon.ts';
import { outcomeOf, SshConnection, sshFailed } from '../../client/ssh.ts';
import { rebootLabels } from '../../domain/maintenance/labels.ts';
import { counted } from '../../domain/troubles/trouble.ts';
import { waitFor } from '../migrate/ask.ts';
import { Maintenance, type MaintenanceOptions, servicesText } from './maintenance.ts';
import {
  type Member,
  nameOfMember,
  quorumObstacle,
  selectNodes,
  serverAddress,
  stepsFor,
} from './members.ts';
import { beforeRestart, reachAll, unlock } from './reach.ts';
import { outputOf, Server } from './server.ts';
import { untilReady } from './wait.ts';

export interface RebootOptions extends MaintenanceOptions {
  readonly all?: boolean;
}

const labelOf = ({ Spec }: Member, name: keyof typeof rebootLabels): string | undefined =>
  Spec.Labels?.[rebootLabels[name]];
const bootLimitS = 900;

/** `natswarm node reboot`. Node labels record its progress. */
export async function rebootNodes(
  names: readonly string[],
  options: RebootOptions,
): Promise<string> {
  if (names.length > 0 === (options.all === true))
    throw new Error('name the nodes to reboot, or add --all');
  const swarm = new Maintenance(await findHost(options.host), options);
  const nodes = await swarm.nodes();
  const selected = selectNodes(nodes, names);
  const begun = selected.filter((node) => labelOf(node, 'boot') !== undefined);
  const ownId = await swarm.ownNodeId();
  const steps = stepsFor(options.all && begun.length > 0 ? begun : selected, 'rebooted', (node) => {
    if (node.ID === ownId && swarm.host.tunnel === undefined && swarm.host.url.startsWith('unix:'))
      throw new Error('this command runs on that node; run it on a workstation or another manager');
  });
  // the one that was interrupted may be needed for the quorum
  const ordered = steps.toSorted(
    (a, b) => Number(!labelOf(a.node, 'availability')) - Number(!labelOf(b.node, 'availability')),
  );
  const obstacle = quorumObstacle(nodes, ordered[0]?.node.ID ?? '');
  if (obstacle !== undefined) throw new Error(`${obstacle}\nNo node was rebooted.`);
  const checked = await reachAll(ordered, {
    manager: swarm.ask,
    trust: options.trust ?? [],
    unchanged: 'No node was rebooted.',
  });
  const plans = await Promise.all(checked.map(([, node]) => planFor(swarm, node)));
  if (options.dryRun) return [...plans, 'No node was rebooted.'].join('\n');
  for (const [{ facts }, node] of checked)
    if (!begun.includes(node)) await swarm.update(node, {}, { [rebootLabels.boot]: facts.boot });
  const total = counted(checked.length, 'node');
  for (const [done, [server, node]] of checked.entries())
    await reboot(swarm, server, node, node.ID === ownId).catch((error: unknown) => {
      throw server.failure(
        error,
        `Stopped after rebooting ${done} of ${total}. Run the command again to continue.`,
      );
    });
  return `Rebooted ${total}. To spread the tasks again, run "natswarm rebalance".`;
}

async function planFor(swarm: Maintenance, node: Member): Promise<string> {
  const dependents = await swarm.call('node.dependents', { id: node.ID });
  const [moving, stopping] = [
    servicesText(dependents, 'stateless'),
    servicesText(dependents, 'pinned', 'confined', 'global'),
  ];
  return `${nameOfMember(node)}: ${[moving && `move ${moving}`, stopping && `stop ${stopping}`, 'reboot'].filter(Boolean).join('; ')}`;
}

/** @param isOwn the command uses this node's API */
async function reboot(
  swarm: Maintenance,
  before: Server,
  node: Member,
  isOwn: boolean,
): Promise<void> {
  const Availability = (labelOf(node, 'availability') ??
    node.Spec.Availability) as Member['Spec']['Availability'];
  const { Services } = await swarm.call('node.dependents', { id: node.ID });
  // after an interruption, nothing tells which ones this command has stopped
  const ignored = labelOf(node, 'availability') ? [] : await swarm.unsettled();
  let server = before;
  if ((labelOf(node, 'boot') ?? before.facts.boot) === before.facts.boot) {
    await beforeRestart(before, node, swarm.ask);
    const held = node.Spec.Availability === 'drain' ? 'drain' : 'pause';
    await swarm.update(node, { Availability: held }, { [rebootLabels.availability]: Availability });
    if (Services.length > 0) await swarm.evacuate(node);
    await swarm.drain(node);
    server = await restart(before, await beforeRestart(before, node, swarm.ask));
    if (isOwn) swarm.host = server.host;
  }
  await untilReady(server, swarm.ask);
  // its tasks can only return to an active node
  if (Availability !== 'drain') {
    await swarm.update(node, { Availability: 'active' });
    await swarm.untilHealthy(ignored);
  }
  await swarm.update(
    node,
    { Availability },
    { [rebootLabels.boot]: undefined, [rebootLabels.availability]: undefined },
  );
  server.say('rebooted and ready');
}

/** Resolves with the server once its daemon responds after the boot. */
async function restart(before: Server, key: object | undefined): Promise<Server> {
  before.say('rebooting');
  const outcome = await outcomeOf(before.start(['systemctl', 'reboot']));
  if (outcome.code !== sshFailed) outputOf(outcome, 'systemctl reboot');
  const address = serverAddress(before.name);
  const look = async (): Promise<Server | undefined> => {
    const server = await Server.connect(address, !process.stdin.isTTY, () => undefined).catch(
      () => undefined,
    );
    if (server && server.facts.boot !== before.facts.boot && server.facts.swarmState) return server;
    SshConnection.forget(address);
    return undefined;
  };
  const server = await waitFor(`${before.name} to boot`, look, bootLimitS);
  await unlock(server, key);
  return server;
}
