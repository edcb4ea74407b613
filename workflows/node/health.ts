/**
 * Checks a server with `natswarm doctor`. The doctor also probes the connections to other nodes. A failed probe is not this server's fault
 * if the other node is down, so such findings are left out.
 */
import { waitFor } from '../../client/wait.ts';
import { splitHostPort } from '../../daemon/node/addresses.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { counted } from '../../domain/common/words.ts';
import type { SendRequest } from '../../client/client.ts';
import { isHealthy, type Member, nameOfMember } from './members.ts';
import type { Server } from './server.ts';

/** How long the swarm may need to notice that a node has failed. */
const detectionS = 15;

/** Returns the address that a connection check probed, or undefined for other findings. */
const probedAddress = ({ of }: Finding): string | undefined =>
  /^(?:path MTU to )?\[?([\da-f.:]+?)\]?(?::\d+(?:\/tcp|\/udp))?$/.exec(of)?.[1];

const addressesOf = ({ Status, ManagerStatus }: Member): readonly (string | undefined)[] => [
  Status.Addr,
  splitHostPort(ManagerStatus?.Addr ?? '')?.host,
];

/** Returns the warnings and problems, without the failed probes of nodes that are down. */
export function relevantFindings(
  findings: readonly Finding[],
  members: readonly Member[],
): readonly Finding[] {
  const healthyAddresses = new Set(members.filter(isHealthy).flatMap(addressesOf));
  const hasFailedNode = !members.every(isHealthy);
  // A node's data path address is not in the API, so any address but a healthy node's may be that of a failed one.
  const mayProbeFailedNode = (finding: Finding): boolean => {
    const address = probedAddress(finding);
    return hasFailedNode && address !== undefined && !healthyAddresses.has(address);
  };
  const complaints = findings.filter(({ verdict }) => ['warning', 'bad'].includes(verdict));
  return complaints.filter((finding) => !mayProbeFailedNode(finding));
}

const isBad = ({ verdict }: Finding): boolean => verdict === 'bad';

export const isConnection = (finding: Finding): boolean => probedAddress(finding) !== undefined;

/**
 * Runs `natswarm doctor` on a server, and prints its warnings and problems. Rejects if there is a problem.
 * A finding has its subject in `of`, its result in `said`, and the remedy in `todo`.
 * @param shouldCheck Selects the findings to consider.
 */
export async function checkHealth(
  server: Server,
  manager: SendRequest,
  shouldCheck: (finding: Finding) => boolean = () => true,
): Promise<void> {
  const findings = (await server.doctor()).filter(shouldCheck);
  const list = (): Promise<readonly Member[]> => manager('GET', '/nodes');
  // A probe may have failed because its target has just gone down. The swarm gets time to notice that, which excuses the failure.
  const checkExplained = async (): Promise<readonly Member[] | undefined> => {
    const members = await list();
    const failedProbes = relevantFindings(findings, members).filter(isBad).filter(isConnection);
    return failedProbes.length === 0 ? members : undefined;
  };
  const members = await waitFor(
    'the status of unreachable nodes',
    checkExplained,
    detectionS,
  ).catch(list);
  const relevant = relevantFindings(findings, members);
  for (const { verdict, of, said, todo } of relevant)
    server.report(
      `${verdict === 'bad' ? 'problem' : verdict}: ${of}: ${said}${todo ? ` → ${todo}` : ''}`,
    );
  const down = members.filter((node) => !isHealthy(node)).map(nameOfMember);
  if (down.length > 0)
    server.report(
      `warning: connections to nodes that are down were not verified: ${down.join(', ')}`,
    );
  const problems = relevant.filter(isBad).length;
  if (problems > 0) throw new Error(`natswarm doctor found ${counted(problems, 'problem')}`);
}
