// The work that the search gives to its processes.

import type { Finding, Side } from './judge.ts';
import { findDifferences, shrink } from './judge.ts';
import { scenarioOf } from './generator.ts';
import type { Report } from './observer.ts';
import { play } from './play.ts';
import type { OpenSwarm } from './swarm.ts';

export interface Version {
  /** Undefined for the working tree. */
  readonly ref: string | undefined;
  /** The path of its built adapter. */
  readonly adapter: string;
}

export interface Job {
  readonly candidate: Version;
  readonly baselines: readonly Version[];
  /** Added to the candidate's internal seeds. */
  readonly seedOffset: number;
  readonly seed: number;
  /** If present, the job shrinks it instead of playing the seed's scenario. */
  readonly example?: Finding;
}

export interface JobResult {
  readonly seed: number;
  /** One list for each baseline. */
  readonly findings: readonly (readonly Finding[])[];
  /** Why the job could not finish. */
  readonly error?: string;
}

/** The side remembers its plays, so several baselines share those of the candidate. */
export function sideOf({ adapter }: Version, seedOffset = 0): Side {
  const plays = new Map<string, readonly Report[]>();
  return async (scenario, seed) => {
    const { openSwarm } = (await import(adapter)) as { openSwarm: OpenSwarm };
    const key = JSON.stringify([scenario, seed]);
    const reports = plays.get(key) ?? (await play(openSwarm, scenario, seed + seedOffset));
    plays.set(key, reports);
    return reports;
  };
}

export async function runJob({ seed, example, ...job }: Job): Promise<JobResult> {
  const candidate = sideOf(job.candidate, job.seedOffset);
  const findings: (readonly Finding[])[] = [];
  for (const version of job.baselines) {
    const sides = { baseline: sideOf(version), candidate };
    findings.push(
      example
        ? [await shrink(sides, example)]
        : await findDifferences(sides, scenarioOf(seed), seed),
    );
  }
  return { seed, findings };
}
