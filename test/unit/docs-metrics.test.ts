import { expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gauges } from '../../api/metrics/gauges.ts';
import { timers } from '../../api/metrics/metrics.ts';
import {
  kindOf,
  type ProblemKind,
  problemKinds,
} from '../../domain/monitoring/problems/problem.ts';
import { projectRoot } from '../support/project-files.ts';

const names = [...Object.keys(gauges), ...timers.map(({ name }) => name)].toSorted();
const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');
const namesIn = (text: string): ReadonlySet<string> =>
  new Set(text.match(/\b(?:nat)?swarm_[a-z_]+/g)?.map((name) => name.replace(/_bucket$/, '')));

test('the page on metrics names each of them, and no other', () => {
  expect(
    [...namesIn(read('docs/monitoring.md'))].filter((name) => name !== 'swarm_').toSorted(),
  ).toEqual(names);
});

test('the dashboard for Grafana uses metrics that exist', () => {
  const used = [...namesIn(read('deploy/monitoring/grafana.json'))];
  const known = [...names, ...timers.map(({ name }) => `${name}_count`)];
  expect(used.filter((name) => !known.includes(name))).toEqual([]);
});

test('alert rules use metrics that exist, and the page names each alert', () => {
  const rules = read('deploy/monitoring/natswarm.rules.yml');
  expect([...namesIn(rules)].filter((name) => !names.includes(name))).toEqual([]);
  const page = read('docs/monitoring.md');
  for (const [, alert = ''] of rules.matchAll(/alert: (\w+)/g))
    expect(page).toContain(`\`${alert}\``);
});

/** These rules read other metrics, which workers and managers without a leader have too. */
const ownRules: Partial<Record<ProblemKind, string>> = {
  'no-leader': 'SwarmHasNoLeader',
  'manager-unreachable': 'SwarmManagerUnreachable',
  'manager-locked': 'NatswarmNotActive',
  'certificate-ending': 'NatswarmCertificateEnds',
};

test.each(problemKinds)('the rule for %s has the severity of that kind', (kind) => {
  const rule = read('deploy/monitoring/natswarm.rules.yml')
    .split('- alert: ')
    .find((text) => text.startsWith(ownRules[kind] ?? '-') || RegExp(`["|]${kind}["|]`).test(text));
  expect(/severity: (\w+)/.exec(rule ?? '')?.[1] ?? 'notice').toBe(kindOf(kind).severity);
});
