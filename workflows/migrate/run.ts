/**
 * The subcommands of `natswarm migrate`, in the order in which a user runs them:
 *
 * - `plan` describes the migration.
 * - `export` writes the old swarm's objects to a directory.
 * - `switch` moves one node. On the first node, it also creates the new swarm and imports the directory.
 * - `import` repeats that import, after an interruption or a failure.
 */
import { readText } from '../../daemon/read-text.ts';
import { progress } from '../../client/progress.ts';
import { suggestionOrChoices } from '../../domain/common/nearest.ts';
import { findHost } from '../../client/daemon-request.ts';
import type { DaemonHost } from '../../client/host.ts';
import { isSsh } from '../../client/ssh-address.ts';
import { withTunnel } from '../../client/tunnel.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import { shellWord } from '../../domain/common/shell.ts';
import type { Summary } from '../summary.ts';
import { reverseFlags } from './direction.ts';
import { checkTunnels } from './encryption.ts';
import { readExport, requireNoExport, writeExport } from './folder.ts';
import { constraintsOf, holdsOf, isJobSpec, type ServiceHold, withConstraints } from './hold.ts';
import { hostnameOf } from '../../domain/model/api-node.ts';
import { newHost, oldHost } from './hosts.ts';
import { importSwarm } from './import.ts';
import { awaitNodes, showRoleAdvice } from './nodes.ts';
import { orderOf, planLines } from './plan.ts';
import { managerInfo, readSwarm } from './read.ts';
import { requireNoConflict } from './secret-files.ts';
import { readSecrets } from './secrets.ts';
import { needsSocket } from './socket.ts';
import { switchNode } from './switch.ts';
import { translate, withHolds } from './translate.ts';

export interface FromOptions {
  readonly from?: string;
  /** `--once`: the services that must not run in both swarms at the same time. */
  readonly once?: readonly string[];
}
export interface ExportOptions extends FromOptions {
  readonly secrets: boolean;
  readonly leaveOut?: boolean;
  readonly replace?: boolean;
}
export interface SwitchOptions {
  readonly from?: string;
  readonly host?: string;
  readonly join?: string;
  readonly tokenFile: string;
  readonly advertiseAddr?: string;
  readonly dataPathAddr?: string;
  readonly takeSocket?: boolean;
  readonly encrypt: boolean;
  readonly force?: boolean;
}

/** Reads the old swarm, and computes its export and its holds. A hold is a set of constraints that keeps a service on its nodes. */
async function inspectOldSwarm(from: string | undefined, once: readonly string[] = []) {
  const host = await withTunnel(oldHost(from), '/run/docker.sock');
  const info = await managerInfo(host);
  const found = await readSwarm(new Client(host).sendRequest);
  const names = found.services.map(({ Spec }) => Spec.Name);
  const unknown = once.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(`there is no service "${unknown}"${suggestionOrChoices(unknown, names)}`);
  const translation = translate(found);
  const exported = new Set(translation.moved.Services.map(({ Name }) => Name));
  // A job that is not exported, such as a finished one, needs no hold.
  const holds = holdsOf(found, once).filter(
    ({ service: { Spec } }) => !isJobSpec(Spec) || exported.has(Spec.Name),
  );
  return { host, info, found, holds, translation };
}

/** Runs `natswarm migrate plan`: describes the migration without changing anything. */
export async function planMigration({ from, once }: FromOptions): Promise<Summary> {
  const { found, translation, holds } = await inspectOldSwarm(from, once);
  const text = planLines(found, translation, holds).join('\n');
  return { text, isComplete: translation.refused.length === 0 };
}

/** Runs `natswarm migrate export`: pins the services with data to their nodes, and writes the swarm's objects to `dir`. */
export async function exportTo(dir: string, options: ExportOptions): Promise<string> {
  const { from, once, secrets, leaveOut = false, replace = false } = options;
  requireNoExport(dir, replace);
  const { host, info, found, holds, translation } = await inspectOldSwarm(from, once);
  const { refused } = translation;
  if (refused.length > 0 && !leaveOut)
    throw new Error(
      `natswarm refuses parts of this swarm; change them, or leave them out with --leave-out:\n  ${refused.join('\n  ')}`,
    );
  const wanted = translation.moved.Secrets.map(({ Name }) => Name);
  const readable = found.secrets.filter(({ Spec }) => wanted.includes(Spec.Name));
  const contents = secrets ? await readSecrets(host, info, readable) : new Map<string, Buffer>();
  // Check for conflicting files before the old swarm is changed.
  requireNoConflict(dir, contents);
  const { sendRequest } = new Client(host);
  for (const hold of holds) await applyHold(sendRequest, hold);
  const moved = withHolds(translation.moved, holds);
  writeExport(dir, moved, contents);
  const first = orderOf(found.nodes).map(hostnameOf)[0] ?? '';
  const unread = wanted.filter((name) => !contents.has(name));
  const lines = [
    `Exported to ${dir}: ${moved.Services.length} services, ${contents.size} secrets. Keep it private.`,
  ];
  for (const name of unread)
    lines.push(
      `The content of secret ${name} is missing: write it to ${dir}/secrets/${name} (mode 0600)`,
    );
  if (first !== info.Name)
    lines.push(
      `Copy the folder to ${first} (scp -rp), then remove the exported secrets from ${dir}/secrets here.`,
    );
  lines.push(
    `Next, on ${first}: natswarm migrate switch ${shellWord(dir)}${found.isNatswarm ? reverseFlags : ''}`,
  );
  return lines.join('\n');
}

/** Adds a hold's constraints to the service in the old swarm. Otherwise that swarm would start it elsewhere when its node leaves. */
async function applyHold(
  sendRequest: SendRequest,
  { service, constraints, isTemporary }: ServiceHold,
): Promise<void> {
  const { ID, Version, Spec } = service;
  const held = withConstraints(Spec, [...constraintsOf(Spec), ...constraints]);
  // Two kinds of service are held only in the new swarm: jobs, which an update would run again, and services that write no data.
  if (!isJobSpec(Spec) && !isTemporary)
    await sendRequest(
      'POST',
      `/services/${ID}/update?version=${Version.Index}&registryAuthFrom=spec`,
      held,
    );
  progress(`${Spec.Name} stays on its node: ${constraints.join(', ')}`);
}

/** Runs `natswarm migrate switch`: moves this node to the new swarm. The first node creates that swarm from the export in `dir`. */
export async function switchHere(dir: string | undefined, options: SwitchOptions): Promise<string> {
  const {
    from,
    host,
    join,
    tokenFile,
    advertiseAddr = '',
    dataPathAddr = '',
    takeSocket,
    encrypt: encrypts,
    force: isForced = false,
  } = options;
  const hasBothOrNeither = (dir === undefined) === (join === undefined);
  if (hasBothOrNeither)
    throw new Error(
      'specify either the export directory (first node) or --join ADDRESS:PORT (other nodes)',
    );
  const old = oldHost(from);
  const natswarm = newHost(host);
  if (isSsh(old.url) || isSsh(natswarm.url))
    throw new Error('migrate switch does not work over SSH; run it on the node');
  const node = { old, natswarm, advertiseAddr, dataPathAddr, isForced, encrypts };
  if (dir === undefined || join !== undefined) {
    const token = readJoinToken(tokenFile);
    await switchNode({
      ...node,
      takesSocket: takeSocket === true,
      aim: { manager: join ?? '', token },
    });
    return 'On a manager, docker node ls shows it.';
  }
  const begin = readExport(dir);
  const takesSocket = takeSocket ?? begin.Services.some(needsSocket);
  await switchNode({ ...node, takesSocket, aim: { begin } });
  return importAndWait(natswarm, dir, () => awaitNodes(natswarm, dir, takesSocket));
}

/** Reads the join token from a file, or from standard input if the file is `-`. */
function readJoinToken(tokenFile: string): string {
  const isStdin = tokenFile === '-';
  if (isStdin && process.stdin.isTTY)
    progress(
      'Join token for this node’s role (docker swarm join-token worker or manager, on a manager of the new swarm), then Ctrl-D:',
    );
  return readText(isStdin ? 0 : tokenFile).trim();
}

/** Runs `natswarm migrate import`: creates the exported objects that the new swarm lacks. */
export async function importFrom(
  dir: string,
  { host, wait }: { readonly host?: string; readonly wait: boolean },
): Promise<string> {
  const target = await findHost(host);
  return importAndWait(target, dir, () => wait && awaitNodes(target, dir));
}

/** Imports the export, reports what could not be created, waits for the other nodes, and checks their tunnels. */
async function importAndWait(
  host: DaemonHost,
  dir: string,
  wait: () => Promise<void> | false,
): Promise<string> {
  const failed = await importSwarm(host, dir);
  if (failed.length > 0)
    progress(
      `Not created; fix this, then run natswarm migrate import again:\n  ${failed.join('\n  ')}`,
    );
  await wait();
  await showRoleAdvice(host, dir);
  const areTunnelsOpen = await checkTunnels(new Client(host).sendRequest);
  if (failed.length > 0) throw new Error(`${failed.length} not created, see above`);
  if (!areTunnelsOpen)
    throw new Error(
      `the encrypted tunnels failed their check, see above. To check again, run: natswarm migrate import ${shellWord(dir)}`,
    );
  return 'Done. docker service ls shows the services; natswarm rebalance spreads them over all nodes.';
}
