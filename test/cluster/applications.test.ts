// Deploys do no harm to running applications. The benchmark `applications` runs the same scenario on releases.

import { beforeAll, describe, expect, test } from '@jest/globals';
import { slowPullMs } from '../support/applications/faulty-registry.ts';
import {
  expectedCodeOf,
  type Outcome,
  type Results,
  runApplications,
  type Step,
} from '../support/applications/scenario.ts';
import { applications, type StepName } from '../support/applications/table.ts';
import { forcedIpv6 } from '../support/tier.ts';

let results: Results;

beforeAll(async () => {
  results = await runApplications(applications);
});

const outcomeOf = (name: string): Outcome => results.outcomes[name] as Outcome;
const stepOf = (name: string, step: StepName): Step =>
  outcomeOf(name).steps.find((one) => one.name === step) as Step;

const visitorsWait = /visitors wait/i;

for (const {
  name,
  title,
  client,
  kind,
  badDeploy,
  beginsToClose,
  uncheckedIn = [],
} of applications)
  describe(`${title}:`, () => {
    /** The distinct findings of each step, with its name. */
    const findings = (find: (step: Step) => readonly string[]): readonly string[] =>
      outcomeOf(name).steps.flatMap((step) =>
        [...new Set(find(step))].map((text) => `${step.name}: ${text}`),
      );
    const unchecked = `Warning: ${name}.example.org is unchecked: `;

    test('each command exits with 0, unless its image cannot be pulled', () => {
      expect(
        findings((step) =>
          step.code === expectedCodeOf(step) ? [] : [`exit ${step.code}\n${step.output}`],
        ),
      ).toEqual([]);
    });

    if (client)
      test('every request gets the response of the running version', () => {
        expect(findings(({ failures }) => failures)).toEqual([]);
        // A rollback that has nothing to change may end before the second request.
        for (const step of ['idle', 'update', badDeploy ? 'badDeploy' : 'rollback'] as const)
          expect(stepOf(name, step).requests).toBeGreaterThan(1);
      });

    test('each version runs in turn, without an unexpected restart', () => {
      // A rollback does not run jobs, and has nothing to undo after a failed pull.
      const versions = kind === 'job' || badDeploy ? ['1', '2'] : ['1', '2', '1'];
      expect(outcomeOf(name)).toMatchObject({ versions, restarts: 0 });
    });

    test('no false warning is printed', () => {
      const isTrue = (warning: string, step: StepName): boolean =>
        (warning.includes(unchecked) && uncheckedIn.includes(step)) ||
        (warning.includes('release 3 has changed nothing') && badDeploy !== undefined) ||
        // the files do not declare the IPv6 subnets that their networks then have
        (forcedIpv6 !== undefined && warning.includes('_default already exists')) ||
        (visitorsWait.test(warning) && client !== undefined && step !== 'deploy');
      expect(findings((step) => step.warnings.filter((one) => !isTrue(one, step.name)))).toEqual(
        [],
      );
    });

    for (const step of uncheckedIn.filter((one) => one !== 'rollback'))
      test(`the ${step} warns that the site is unchecked, and names the probe's label`, () => {
        expect(stepOf(name, step).output).toMatch(
          new RegExp(`${unchecked}.*natswarm\\.http\\.probe`),
        );
      });

    if (badDeploy)
      test('the failed deploy shows the registry’s error', () => {
        expect(stepOf(name, 'badDeploy').output).toMatch(badDeploy.error);
      });

    if (beginsToClose)
      test('one alert names the site and the probe’s label', () => {
        expect(outcomeOf(name).trueAlerts).toEqual([
          expect.stringMatching(`${name}\\.example\\.org.*natswarm\\.http\\.probe`),
        ]);
      });

    test('no false alert is sent', () => {
      expect(outcomeOf(name).falseAlerts).toEqual([]);
    });
  });

test('a visitor of gunicorn’s only worker waits for at most one probe of its 8 s home page', () => {
  // Behind two probes, a visitor would wait for almost 16 s.
  expect(stepOf('slowhome', 'idle').slowestMs).toBeLessThan(12_000);
});

test('an update with a slow pull has the downtime of a plain restart', () => {
  const update = stepOf('slowpull', 'update');
  expect(update.durationMs).toBeGreaterThan(slowPullMs);
  // The row nginx restarts the same server without a pull. The margin allows for a busy machine.
  expect(update.slowestMs).toBeLessThan(stepOf('nginx', 'update').slowestMs + 15_000);
});

test('an update that drains long polls says that visitors wait, and names the remedies', () => {
  const { output } = stepOf('socketio', 'update');
  for (const part of [visitorsWait, 'start-first', 'natswarm.http.drain'])
    expect(output).toMatch(part);
});

test('the swarm sends no other alert, and no daemon has logged an error', () => {
  expect(results).toMatchObject({ otherAlerts: [], loggedErrors: [] });
});
