import type { ApiInfo } from '../../api/view/info.ts';
import { progress } from '../../client/progress.ts';
import { waitFor } from '../../client/wait.ts';
import { sameData } from '../../domain/common/same-data.ts';
import type { DaemonHost } from '../../client/host.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { isSwarmEncrypted } from '../node/tunnel.ts';
import { reverseFlags } from './direction.ts';
import { checkTunnels } from './encryption.ts';
import { readExport } from './folder.ts';
import type { ApiNode, ApiService } from '../../domain/model/docker-api.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import { runsNatswarm } from './read.ts';
import { roleAdvice, stackFileAdvice } from './roles.ts';
import { needsSocket } from './socket.ts';
import type { MovedNode } from './translate.ts';
import { makeVolumes } from './volumes.ts';

/** Restores the labels and availability that the nodes had in the old swarm. Returns the nodes that have not joined yet. */
export async function labelNodes(
  sendRequest: SendRequest,
  wanted: readonly MovedNode[],
): Promise<readonly MovedNode[]> {
  const nodes = await sendRequest<ApiNode[]>('GET', '/nodes');
  const missing: MovedNode[] = [];
  for (const one of wanted) {
    const node = nodes.find((found) => hostnameOf(found) === one.Hostname);
    if (node === undefined) {
      missing.push(one);
      continue;
    }
    const before = { ...node.Spec, Labels: node.Spec.Labels ?? {} };
    const Labels = { ...before.Labels, ...one.Labels };
    // Only `pause` and `drain` are restored, so a node that was paused or drained in the new swarm is not activated.
    const Availability = one.Availability === 'active' ? before.Availability : one.Availability;
    const Spec = { ...before, Labels, Availability, ...(one.Name && { Name: one.Name }) };
    if (sameData(Spec, before)) continue;
    await sendRequest('POST', `/nodes/${node.ID}/update?version=${node.Version.Index}`, Spec);
    progress(`node ${one.Hostname}: labels and availability restored`);
  }
  return missing;
}

/** Prints the commands for the nodes that are still in the old swarm, and labels and probes each node as it joins. */
export async function awaitNodes(
  host: DaemonHost,
  dir: string,
  takeSocket?: boolean,
): Promise<void> {
  const { Nodes, Services, Volumes = [] } = readExport(dir);
  const { sendRequest } = new Client(host);
  let missing = await labelNodes(sendRequest, Nodes);
  if (missing.length > 0)
    await showNext(host, dir, missing, takeSocket ?? Services.some(needsSocket));
  while (missing.length > 0) {
    const names = missing.map(({ Hostname }) => Hostname);
    missing = await waitFor(names.join(', '), async () => {
      // while managers join, there may be no leader for a moment
      const stillMissing = await labelNodes(sendRequest, missing).catch(() => missing);
      return stillMissing.length < names.length ? stillMissing : undefined;
    });
    // Creates the CSI volumes that have waited for this node. A failed creation is tried again after the next node joins, or below.
    await makeVolumes(sendRequest, Volumes, []).catch(() => undefined);
    // After the last node, the tunnels are not checked here, because the import ends with that check.
    if (missing.length > 0) await checkTunnels(sendRequest);
  }
  const failed: string[] = [];
  const waiting = await makeVolumes(sendRequest, Volumes, failed);
  for (const line of [...failed, ...waiting]) progress(line);
}

/** Prints how to restore the nodes' roles and release the services that are held until then. */
export async function showRoleAdvice(host: DaemonHost, dir: string): Promise<void> {
  const { sendRequest } = new Client(host);
  const nodes = await sendRequest<ApiNode[]>('GET', '/nodes');
  const services = (await sendRequest<ApiService[]>('GET', '/services')).map(({ Spec }) => Spec);
  const exported = readExport(dir);
  for (const line of [...roleAdvice(exported, nodes, services), ...stackFileAdvice(exported)])
    progress(line);
}

/** Prints the `migrate switch` command for each remaining node. Workers come first, because the old swarm needs its managers to the end. */
async function showNext(
  host: DaemonHost,
  dir: string,
  missing: readonly MovedNode[],
  takesSocket: boolean,
): Promise<void> {
  const { sendRequest } = new Client(host);
  const encryptFlag = (await isSwarmEncrypted(sendRequest)) ? '' : ' --no-encrypt';
  const forwardFlags = `${takesSocket ? ' --take-socket' : ''}${encryptFlag}`;
  // If the new swarm does not run natswarm, this is a migration back to Docker Swarm.
  const isBack = !(await runsNatswarm(sendRequest));
  const flags = isBack ? reverseFlags : forwardFlags;
  const { Swarm } = await sendRequest<ApiInfo>('GET', '/info');
  const rank = ({ Role }: MovedNode): number => Number(Role === 'manager');
  progress(
    'Next, switch one node at a time; wait until services are running on each before you continue:',
  );
  for (const { Hostname, Role } of missing.toSorted((a, b) => rank(a) - rank(b)))
    progress(
      `  ${Hostname}: natswarm migrate switch --join ${shellWord(Swarm.NodeAddr)}:2377${flags}\n` +
        `    with the token of: docker -H ${shellWord(host.url)} swarm join-token -q ${Role}`,
    );
  progress(
    `This command labels nodes as they join. If it is interrupted: natswarm migrate import ${shellWord(dir)}${isBack ? ` --host ${shellWord(host.url)}` : ''}`,
  );
}
