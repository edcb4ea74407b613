import { limits } from '../../common/limits.ts';
import { expectedUntil, isDown, isOutdated } from '../../model/node-state.ts';
import type { Node } from '../../model/objects.ts';
import { needsUpgrade } from '../../model/reason.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { canRefill } from '../replicas/quorum.ts';
import { shellWord } from '../../common/shell.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { volumeLabels } from '../../spec/labels/volume.ts';
import { type Home, homesOf, isSameCopy } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import type { VolumeClaim } from './claims.ts';
import { hostOfCopy, isAdoptable, namesakesOf, nodeArgumentOf } from './copies.ts';
import { isDirectory, volumeDisplayName } from './directories.ts';
import { continuationsOf, homesOutOfReach } from './lost-homes.ts';
import { isOutdatedCopy, outdatedProblem, nodeArgumentFor } from './marks.ts';

/**
 * Decides how long a task waits for the node with its data (the volume's home), and builds the messages that explain what a user can do
 * when that data is unavailable.
 * A volume is "split" if its replicas use several homes. The advice names these `natswarm volume` commands: `adopt` makes the copy on a
 * node the home, `release` gives up the data so that tasks start empty, and `restore` and `import` fill the volume from a backup or from
 * files. `canRefill` is true for the volume of a replicated database's member that can copy its data from the other members.
 */

/** Returns until when a task that prefers this node waits for it, in ms since the epoch; 0 if it does not wait. */
export function awaitedUntil(node: Node | undefined): number {
  // A node that is drained for a reboot is expected back, unlike other drained nodes.
  if (isRebooting(node) && node?.spec.Availability === 'drain') return Number.POSITIVE_INFINITY;
  if (node === undefined || node.status.state === 'ready' || node.spec.Availability === 'drain')
    return 0;
  // A node that is neither ready nor down soon becomes one of the two, so the task waits for that.
  if (!isDown(node)) return Number.POSITIVE_INFINITY;
  const lastOutageAt = node.outages?.at(-1)?.at ?? 0;
  return Math.max(expectedUntil(node), lastOutageAt + limits.outageGraceMs);
}

/** Reports whether replicas use separate copies of the volume on several nodes. */
const isSplit = (view: View, id: string): boolean => homesOf(view.get('home', id)).length > 1;

/** Returns the flag with which `volume release` selects this home; '' if it is the only one. */
export const nodeFlagFor = (view: View, id: string, copy: VolumeCopy): string =>
  isSplit(view, id) ? ` --node ${shellWord(nodeArgumentOf(view, copy))}` : '';

/** Reports whether every node has other replicas' data under this name, so that no move has a target. */
const hasHomeEverywhere = (view: View, id: string): boolean =>
  isSplit(view, id) &&
  homesOf(view.get('home', id)).filter(({ nodeId }) => view.node(nodeId)).length ===
    view.count('node');

/**
 * Returns advice to adopt the data if another node has the hostname of the lost node, and so may be the same server. Returns '' if not.
 * The text ends with "Otherwise ", so that the caller can append further advice.
 */
export function adoptionAdvice(
  view: View,
  name: string,
  place: Pick<VolumeCopy, 'nodeId' | 'hostname'>,
): string {
  const [namesake, other] = namesakesOf(view, place);
  if (namesake === undefined) return '';
  // With several candidates, the user fills in NODE. While the old node is listed, the hostname is ambiguous, so the ID is used.
  const onlyCandidate = view.node(place.nodeId) ? namesake.id : place.hostname;
  const node = other ? 'NODE' : onlyCandidate;
  return `if it has joined again with its data, run "natswarm volume adopt ${shellWord(name)} --node ${shellWord(node)}". Otherwise `;
}

/**
 * Returns advice for a server that may have rejoined, or ''. For a split volume, `adopt` would merge the homes, so it advises removing the
 * old node, after which the home follows its server.
 */
function rejoinAdvice(view: View, id: string, copy: VolumeCopy): string {
  const home = view.get('home', id);
  // If a move may have left newer data on another node, `replacementAdvice` recommends that copy instead.
  if (home && continuationAdvice(view, home, copy)) return '';
  if (!isSplit(view, id)) return adoptionAdvice(view, volumeDisplayName(id), copy);
  return view.node(copy.nodeId) && namesakesOf(view, copy).length > 0
    ? `if it has joined again with its data, run "docker node rm ${shellWord(copy.nodeId)}". Otherwise `
    : '';
}

/**
 * Returns advice to remove a down node that owns this node's hostname, or ''. If a server rejoins before its old node is declared down,
 * the old node keeps the hostname, and `node.hostname` constraints do not match the new node (`borrowed`).
 */
function hostnameAdvice(view: View, { borrowed, description }: Node): string {
  const isHolder = (other: Node): boolean =>
    isDown(other) && other.description?.hostname === description?.hostname;
  const holder = borrowed?.includes('hostname') && [...view.list('node')].find(isHolder);
  return holder
    ? `if it has joined again, run "docker node rm ${shellWord(holder.id)}", which has its hostname. Otherwise `
    : '';
}

/**
 * Explains why a task cannot run where its volume is, with the remedies.
 * @param refusal the scheduler's reason for rejecting the node, if that is active
 */
export function homeProblem(view: View, id: string, copy: VolumeCopy, refusal?: string): string {
  const node = view.node(copy.nodeId);
  const name = volumeDisplayName(id);
  const where = `volume ${name} is on node ${hostOfCopy(view, copy)}`;
  const replace = replacementAdvice(view, id, copy);
  const move = hasHomeEverywhere(view, id) ? '' : `, or ${moveCopyAdvice(view, id, copy)}`;
  if (node === undefined)
    return `${where}, which was removed: ${rejoinAdvice(view, id, copy)}${replace}`;
  if (copy.state === 'missing')
    return `volume ${name} is missing on its node ${hostOfCopy(view, copy)}: ${replace}`;
  if (isOutdated(node)) return `${where}, which ${needsUpgrade}`;
  if (node.status.state !== 'ready') {
    const conjunction = canRefill(view, id) ? 'or ' : '';
    return `${where}, which is down: ${rejoinAdvice(view, id, copy)}bring it back, ${conjunction}${replace}`;
  }
  const { Availability } = node.spec;
  if (Availability === 'active')
    return `${where}, which does not fit (${refusal}): ${hostnameAdvice(view, node)}change the service${move}`;
  return `${where}, which is ${Availability === 'drain' ? 'drained' : 'paused'}: activate it${move}`;
}

/** Returns `homeProblem` for a replica. Users who have chosen no policy also learn how to let it start without its data. */
export function claimProblem(
  view: View,
  claim: VolumeClaim,
  copy: VolumeCopy,
  refusal?: string,
): string {
  const problem = homeProblem(view, claim.name, copy, refusal);
  return claim.isPinnedByDefault
    ? `${problem}. To let it start without its data, set the service label ${volumeLabels.policy}=prefer`
    : problem;
}

/** Returns advice on moving a volume to another node. A tracked directory has to be copied by hand and then adopted. */
export const moveAdvice = (id: string, host = 'NODE', flags = ''): string =>
  isDirectory(id)
    ? `copy the directory to another node, and run "natswarm volume adopt ${shellWord(volumeDisplayName(id))} --node ${shellWord(host)}"`
    : `run "natswarm volume move ${shellWord(id)} --to ${shellWord(host)}${flags}"`;

/** Returns `moveAdvice` for one home of a volume that may have several. */
export const moveCopyAdvice = (view: View, id: string, copy: VolumeCopy): string =>
  moveAdvice(
    id,
    'NODE',
    isSplit(view, id) ? ` --from ${shellWord(nodeArgumentOf(view, copy))}` : '',
  );

/**
 * Returns the advice for the lost volume of a database member whose cluster has a majority. Older data can keep a member from rejoining.
 */
export const refillAdvice = (id: string): string =>
  `run "natswarm volume release ${shellWord(volumeDisplayName(id))}", so that the member starts empty and copies its data from the others`;

/** Returns the advice to adopt the same data on another node, if the search has found it there. */
function continuationAdvice(
  view: View,
  home: Home,
  lost: VolumeCopy | undefined,
): string | undefined {
  const copies = homesOutOfReach(view, home)
    .filter((one) => lost === undefined || isSameCopy(one, lost))
    .flatMap((one) => continuationsOf(home, one));
  const [copy, other] = copies;
  if (copy === undefined) return undefined;
  const hosts = listed(copies.map((one) => hostOfCopy(view, one)));
  const condition = other || isNodeUp(view, copy.nodeId) ? '' : ', when that node is back';
  return `use the copy of its data on ${hosts}, which may be newer, with "natswarm volume adopt ${shellWord(home.id)} --node ${shellWord(other ? 'NODE' : nodeArgumentFor(view, copy))}"${condition}`;
}

/**
 * Returns advice on replacing a volume's unavailable data. The cases, in order:
 * - A home is outdated by a move that the record lacks: choose between the two copies.
 * - The volume belongs to a database member that can refill it: release the volume, or else adopt an older copy or restore.
 * - Otherwise: adopt another copy if there is any, restore or import the data, or release the volume.
 * @param lost the home to replace, if the volume may have several
 */
export function replacementAdvice(view: View, id: string, lost?: VolumeCopy): string {
  const home = view.get('home', id);
  const name = volumeDisplayName(id);
  const outdated = homesOf(home).find(isOutdatedCopy);
  if (outdated) return `choose its data: ${outdatedProblem(view, id, outdated)}`;
  const copy = home?.copies.findLast((one) => isAdoptable(one) && isNodeUp(view, one.nodeId));
  const adoptOlderCopy = copy
    ? `use an older copy with "natswarm volume adopt ${shellWord(name)} --node ${shellWord(hostOfCopy(view, copy))}", `
    : '';
  // A volume that is excluded from backups, and never had one, cannot be restored.
  const verb = home?.isExcluded && home.lastBackupAt === undefined ? 'import' : 'restore';
  if (canRefill(view, id))
    return `${refillAdvice(id)}. Only if it cannot, ${adoptOlderCopy}${adoptOlderCopy && 'or '}run "natswarm volume ${verb} ${shellWord(name)} --to NODE"`;
  const releaseIntro = homesOf(home).some(({ isOnNetwork }) => isOnNetwork)
    ? 'stop its containers and continue on another node, with the same files on the network file system, by running'
    : 'start empty with';
  const nodeFlag = lost ? nodeFlagFor(view, id, lost) : '';
  const continuation = home && continuationAdvice(view, home, lost);
  const bestOption = continuation ? `${continuation}. Only if that data is lost, ` : adoptOlderCopy;
  return `${bestOption}run "natswarm volume ${verb} ${shellWord(name)} --to NODE", or ${releaseIntro} "natswarm volume release ${shellWord(name)}${nodeFlag}"`;
}
