// Compares what a scenario has observed with what it observed on Docker. `npm run parity:record` runs the same tests on Docker, and
// writes its results to test/fixtures/parity/.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { projectRoot, readProjectFile } from '../project-files.ts';

/** What the scenarios run on: `docker`, the commit of a release, or undefined for this build. */
export const otherSystem: string | undefined = process.env['NATSWARM_PARITY'];
export const isDocker: boolean = otherSystem === 'docker';

export type Observations = Readonly<Record<string, unknown>>;

export interface Difference {
  /** The first cell of the row in docs/compatibility.md that describes it. */
  readonly row: string;
  /** The observations in which natswarm differs from Docker. */
  readonly natswarm: Observations;
}

export type ExpectParity = (
  scenario: string,
  observed: Observations,
  ...differences: readonly Difference[]
) => void;

/** Returns the assertion for the scenarios of one test file. On Docker, it records instead. */
export function dockerOracle(name: string): ExpectParity {
  const file = join(projectRoot, `test/fixtures/parity/${name}.json`);
  const records: Record<string, Observations> = existsSync(file)
    ? JSON.parse(readFileSync(file, 'utf8'))
    : {};
  return (scenario, observed, ...differences) => {
    if (isDocker) {
      records[scenario] = observed;
      return writeFileSync(file, `${JSON.stringify(records, undefined, 2)}\n`);
    }
    const recorded = records[scenario];
    if (!recorded) throw new Error(`"${scenario}" has no record; run "npm run parity:record"`);
    const page = readProjectFile('docs/compatibility.md');
    for (const { row } of differences)
      if (!page.includes(`\n| ${row} |`)) throw new Error(`compatibility.md has no row "${row}"`);
    const exceptions = differences.map(({ natswarm }) => natswarm);
    expect(observed).toEqual(Object.assign({}, recorded, ...exceptions));
  };
}
