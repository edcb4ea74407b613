import type { Finding } from '../../domain/model/finding.ts';

/** The result of some checks of another node. */
export interface PeerChecks {
  /** The node's ID, or its address while the ID is not known. */
  readonly node: string;
  /** Its hostname or address. */
  readonly name: string;
  /** None of these checks got a response, not even a refusal. */
  readonly isSilent: boolean;
  readonly findings: readonly Finding[];
}

/** Returns the findings by node. A node that responds to nothing gets only one, because advice about single ports would mislead. */
export const peerFindings = (all: readonly PeerChecks[]): readonly Finding[] =>
  [...Map.groupBy(all, ({ node }) => node).values()].flatMap((checks): readonly Finding[] => {
    const findings = checks.flatMap((one) => one.findings);
    const failed = checks.find((one) => one.findings.some(({ verdict }) => verdict === 'bad'));
    if (!failed || !checks.every(({ isSilent }) => isSilent)) return findings;
    return [
      {
        id: 'node-unreachable',
        // `node add` and `recovery restore` of every version recognize a node that is down by this address.
        of: failed.name,
        verdict: 'bad',
        said: `node ${checks[0]?.name} does not respond on any port`,
        todo: 'check that the server is switched on and connected; if it is, allow the cluster ports between the two machines',
      },
    ];
  });
