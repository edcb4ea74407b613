import type { TreeOfNode } from '../../api/routes/tree.ts';
import { getJsonOfAnyVersion } from '../../client/client.ts';
import { defaultHost, hostFrom } from '../../client/host.ts';
import { renewThrough } from '../../daemon/node/join-cluster.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import { tlsOf } from '../../daemon/wiring.ts';
import { Fault } from '../../domain/common/errors.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { timeoutSignal } from '../../lib/clock.ts';

const timeoutMs = 3_000;

async function hasSession(host: string | undefined): Promise<boolean> {
  const trees = await getJsonOfAnyVersion<readonly TreeOfNode[]>(host, '/natswarm/tree').catch(
    () => [],
  );
  return trees
    .flatMap(({ Actors }) => Actors)
    .some(({ Address, State }) => Address.endsWith('/session') && State.startsWith('active'));
}

/**
 * Returns a finding if the managers report that this node was removed. A timeout or an unreadable key proves nothing, and gives none.
 *
 * The bus does not say why it refuses a node, so this requests a certificate renewal with an empty CSR, which changes nothing. Managers of
 * all versions check the membership first: they respond to a removed node with `PermissionDenied`, and to a member with `InvalidArgument`.
 */
export async function removalFinding(
  host: string | undefined,
  stateDir: string,
  managers: readonly string[],
): Promise<Finding | undefined> {
  // managers log each refused request, so a node that is evidently a member sends none
  if (managers.length === 0 || (await hasSession(host))) return undefined;
  const files = new NodeFiles(stateDir);
  const responses = await Promise.allSettled(
    managers.map(async (addr) => renewThrough(addr, tlsOf(files), '', timeoutSignal(timeoutMs))),
  );
  const codes = new Set(
    responses.flatMap((one) =>
      one.status === 'rejected' && one.reason instanceof Fault ? one.reason.code : [],
    ),
  );
  if (!codes.has('PermissionDenied') || codes.has('InvalidArgument')) return undefined;
  return {
    id: 'node-removed',
    of: 'membership',
    verdict: 'bad',
    said: 'this node was removed from the swarm',
    // The node's own docker CLI may connect to the engine, which is in no swarm.
    todo: `run "DOCKER_HOST=${shellWord(hostFrom(host ?? defaultHost).url)} docker swarm leave --force" on this node, which stops its tasks and keeps its volumes; it can then join again`,
  };
}
