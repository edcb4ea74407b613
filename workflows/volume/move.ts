import type { Client } from '../../client/client.ts';
import { showStatus } from '../../client/progress.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { LocalVolume } from '../../domain/interface/operations/local-volume.ts';
import type { ApiNode, ApiService } from '../../domain/model/docker-api.ts';
import { compact } from '../../domain/common/compact.ts';
import { HttpError } from '../../lib/http-error.ts';
import { pushToNodes } from '../push-image.ts';
import { changeVolume, followTransfer, liveCopies } from './follow.ts';
import { membersUp, peersOf, untilRejoined } from './members.ts';

interface MoveOptions {
  readonly host?: string;
  readonly from?: string;
  readonly to?: string;
  readonly overwrite?: boolean;
}

/** Runs `natswarm volume move`: moves the named volume, or without a name all volumes whose data is on the node `from`. */
export async function moveVolumes(
  client: Client,
  name: string,
  options: MoveOptions,
): Promise<string> {
  const { from, to } = options;
  if (from === undefined && (name === '' || to === undefined))
    throw new Error('name a volume and --to NODE, or empty a node with --from NODE');
  const nodeId = from && (await client.get<ApiNode>(`/nodes/${encodeURIComponent(from)}`)).ID;
  const isOnSource = (volume: LocalVolume): boolean =>
    !volume.Orphaned && liveCopies(volume).some(({ NodeID }) => NodeID === nodeId);
  const names =
    name === ''
      ? (await client.call('volume.list', {})).filter(isOnSource).map(({ ID }) => ID)
      : [name];
  if (names.length === 0) return `Node ${from} is the home of no volume.`;
  const failures: string[] = [];
  for (const one of names) {
    const volume = await client.call('volume.get', { id: one });
    // The volume may have moved already, together with an earlier volume of this loop.
    if (name === '' && !isOnSource(volume)) continue;
    const targets = to === undefined ? await rankTargetNodes(client, nodeId, [volume]) : [to];
    await moveTo(client, volume, targets, options).catch((error: unknown) =>
      failures.push(errorText(error)),
    );
  }
  if (failures.length > 0) throw new Error(failures.join('\n'));
  return 'The source keeps its copy until you run "natswarm volume prune".';
}

/**
 * Returns the IDs of the ready, active nodes other than `nodeId`, best target first. If `volumes` belong to replicated databases, nodes
 * with fewer members of those databases come first. Ties go to the node with the least volume data.
 */
export async function rankTargetNodes(
  client: Client,
  nodeId: string | undefined,
  volumes: readonly LocalVolume[] = [],
): Promise<readonly string[]> {
  const copies = (await client.call('volume.list', {})).flatMap(liveCopies);
  const dataOn = (id: string): number =>
    copies.reduce((sum, { NodeID, Size = 1 }) => sum + (NodeID === id ? Size : 0), 0);
  const peers = await peersOf(client, volumes);
  const membersOn = (id: string): number =>
    copies.filter(({ NodeID, Users }) => NodeID === id && Users.some((one) => peers.includes(one)))
      .length;
  const isCandidate = ({ ID, Spec, Status }: ApiNode): boolean =>
    ID !== nodeId && Status.State === 'ready' && Spec.Availability === 'active';
  const nodes = await client.get<readonly ApiNode[]>('/nodes');
  const candidates = nodes.filter(isCandidate).map(({ ID }) => ID);
  return candidates.sort((a, b) => membersOn(a) - membersOn(b) || dataOn(a) - dataOn(b));
}

/** Moves a volume to the first target that the swarm accepts, and waits for the transfer. */
async function moveTo(
  client: Client,
  volume: LocalVolume,
  [node, ...fallbacks]: readonly string[],
  options: MoveOptions,
): Promise<void> {
  if (node === undefined) throw new Error(`no other node can take volume ${volume.ID}`);
  const { Description } = await client.get<ApiNode>(`/nodes/${encodeURIComponent(node)}`);
  await sendImages(client, volume, node, options);
  const members = await membersUp(client, volume);
  let id: string;
  try {
    id = await changeVolume(client, 'volume.move', {
      id: volume.ID,
      node,
      from: options.from,
      overwrite: options.overwrite,
    });
  } catch (error) {
    // Only a refusal (4xx) leads to the next target. After any other error, the move may have begun.
    const isRefusal = error instanceof HttpError && error.status < 500;
    if (!isRefusal || fallbacks.length === 0) throw error;
    return moveTo(client, volume, fallbacks, options);
  }
  await followTransfer(client, volume.ID, id);
  for (const { ID, LastTransfer } of await client.call('volume.list', {}))
    if (LastTransfer?.ID === id) process.stdout.write(`Moved ${ID} to ${Description.Hostname}.\n`);
  await untilRejoined(client, volume, members);
}

/** Sends the images of a volume's services to the target first, so that it does not download them while the services are stopped. */
async function sendImages(
  client: Client,
  volume: LocalVolume,
  node: string,
  { host }: MoveOptions,
): Promise<void> {
  for (const user of new Set(liveCopies(volume).flatMap(({ Users }) => Users))) {
    const { Image = '' } =
      (await client.get<ApiService>(`/services/${user}`)).Spec.TaskTemplate.ContainerSpec ?? {};
    showStatus(`${user}: sending its image`);
    await pushToNodes(Image, compact({ host, to: [node] })).catch(() =>
      showStatus(`${user}: the target will pull the image itself`),
    );
  }
}
