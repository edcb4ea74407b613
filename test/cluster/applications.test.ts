// Deploys do no harm to healthy applications. The benchmark `applications` runs the same scenario on releases.

import { beforeAll, describe, expect, test } from '@jest/globals';
import {
  type Outcome,
  type Results,
  runApplications,
  type Step,
} from '../support/applications/scenario.ts';
import { applications, type StepName } from '../support/applications/table.ts';

let results: Results;

beforeAll(async () => {
  results = await runApplications(applications);
});

const outcomeOf = (name: string): Outcome => results.outcomes[name] as Outcome;
const stepOf = (name: string, step: StepName): Step =>
  outcomeOf(name).steps.find((one) => one.name === step) as Step;

const visitorsWait = /visitors wait/i;

for (const { name, title, client, kind, uncheckedIn = [] } of applications)
  describe(`${title}:`, () => {
    /** The distinct findings of each step, with its name. */
    const findings = (find: (step: Step) => readonly string[]): readonly string[] =>
      outcomeOf(name).steps.flatMap((step) =>
        [...new Set(find(step))].map((text) => `${step.name}: ${text}`),
      );
    const unchecked = `Warning: ${name}.example.org is unchecked: `;

    test('the deploy, the update and the rollback exit with 0', () => {
      expect(
        findings(({ code, output }) => (code === 0 ? [] : [`exit ${code}\n${output}`])),
      ).toEqual([]);
    });

    if (client)
      test('no request fails', () => {
        expect(findings(({ failures }) => failures)).toEqual([]);
        for (const step of ['idle', 'update', 'rollback'] as const)
          expect(stepOf(name, step).requests).toBeGreaterThan(1);
      });

    test('each version runs in turn, without an unexpected restart', () => {
      // A rollback does not run jobs.
      const versions = kind === 'job' ? ['1', '2'] : ['1', '2', '1'];
      expect(outcomeOf(name)).toMatchObject({ versions, restarts: 0 });
    });

    test('no false warning is printed', () => {
      const isTrue = (warning: string, step: StepName): boolean =>
        (warning.includes(unchecked) && uncheckedIn.includes(step)) ||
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

    test('no alert is sent', () => {
      expect(outcomeOf(name).alerts).toEqual([]);
    });
  });

test('a visitor of gunicorn’s only worker waits for at most one probe of its 8 s home page', () => {
  // Behind two probes, a visitor would wait for almost 16 s.
  expect(stepOf('slowhome', 'idle').slowestMs).toBeLessThan(12_000);
});

test('an update that drains long polls says that visitors wait, and names the remedies', () => {
  const { output } = stepOf('socketio', 'update');
  for (const part of [visitorsWait, 'start-first', 'natswarm.http.drain'])
    expect(output).toMatch(part);
});

test('the swarm sends no other alert, and no daemon has logged an error', () => {
  expect(results).toMatchObject({ otherAlerts: [], loggedErrors: [] });
});
