// Separates a version's behaviour from noise, and makes its examples small.

import { range } from '../../support/tier.ts';
import { compare, type Comparison, type Difference } from './compare.ts';
import type { Report } from './observer.ts';
import { entriesOf, type Scenario } from './scenario.ts';

/** Plays a scenario on one version, with this internal seed. */
export type Side = (scenario: Scenario, seed: number) => Promise<readonly Report[]>;
export interface Sides {
  readonly baseline: Side;
  readonly candidate: Side;
}

export interface Finding extends Difference {
  readonly seed: number;
  /** It ends with the step that shows the difference. */
  readonly scenario: Scenario;
  readonly isConfirmed: boolean;
}

/**
 * A difference is confirmed if it returns with this many other internal seeds, and never fails to. A seed does not count if the two sides
 * differ before that step.
 */
const repeats = { needed: 3, most: 5 } as const;
const otherSeed = (seed: number, repeat: number): number => seed + repeat * 1_000_003;

const compareOn = async (
  { baseline, candidate }: Sides,
  scenario: Scenario,
  seed: number,
): Promise<Comparison> => compare(await baseline(scenario, seed), await candidate(scenario, seed));

const upTo = (scenario: Scenario, step: number): Scenario => ({
  ...scenario,
  steps: scenario.steps.slice(0, step),
});

/** Returns each kind of difference that the scenario shows, at its first step. */
export async function findDifferences(
  sides: Sides,
  scenario: Scenario,
  seed: number,
): Promise<readonly Finding[]> {
  const { differences } = await compareOn(sides, scenario, seed);
  const firsts = differences.filter(
    ({ what }, index) => differences.findIndex((one) => one.what === what) === index,
  );
  const returns = new Map(firsts.map((one) => [one, one.isViolation ? repeats.needed : 0]));
  for (const repeat of range(1, repeats.most + 1)) {
    const open = [...returns].filter(([, count]) => count < repeats.needed);
    if (open.length === 0) break;
    const again = await compareOn(
      sides,
      upTo(scenario, Math.max(...open.map(([{ step }]) => step))),
      otherSeed(seed, repeat),
    );
    for (const [difference, count] of open) {
      const { what, step } = difference;
      if (again.differences.some((one) => one.what === what && one.step === step))
        returns.set(difference, count + 1);
      else if (again.lastStep >= step) returns.delete(difference);
    }
  }
  return firsts.map((difference) => ({
    ...difference,
    seed,
    scenario: upTo(scenario, difference.step),
    isConfirmed: returns.get(difference) === repeats.needed,
  }));
}

/** Each function removes one step, fault or service. Later steps come first, so that the indexes of the others stay valid. */
function reductionsOf({ steps, stack }: Scenario): readonly ((scenario: Scenario) => Scenario)[] {
  const ofSteps = steps.flatMap(({ fault, ...step }, index) => [
    (scenario: Scenario) => ({ ...scenario, steps: scenario.steps.toSpliced(index, 1) }),
    ...(fault
      ? [(scenario: Scenario) => ({ ...scenario, steps: scenario.steps.with(index, step) })]
      : []),
  ]);
  const ofServices = entriesOf(stack).map(([name]) => (scenario: Scenario) => ({
    ...scenario,
    stack: Object.fromEntries(entriesOf(scenario.stack).filter(([other]) => other !== name)),
  }));
  const oneManager = (scenario: Scenario): Scenario => {
    const { managers: _, ...rest } = scenario;
    return rest;
  };
  return [...ofSteps.toReversed(), ...ofServices, oneManager];
}

/** Removes from the finding's scenario whatever the difference does not need, with either of two internal seeds. */
export async function shrink(sides: Sides, finding: Finding): Promise<Finding> {
  const find = async (scenario: Scenario, seed: number): Promise<Difference | undefined> =>
    (await compareOn(sides, scenario, seed)).differences.find(({ what }) => what === finding.what);
  let smallest = finding;
  for (const reduce of reductionsOf(finding.scenario)) {
    const scenario = reduce(smallest.scenario);
    const difference = await find(scenario, finding.seed);
    if (difference && (await find(scenario, otherSeed(finding.seed, 1))))
      smallest = { ...finding, ...difference, scenario };
  }
  return smallest;
}
