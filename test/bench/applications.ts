import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  expectedCodeOf,
  type Outcome,
  type Results,
  type Step,
} from '../support/applications/scenario.ts';
import { applications } from '../support/applications/table.ts';
import { builtEntry } from '../support/daemon.ts';
import { releasedProgram } from '../support/released-program.ts';
import { releases } from '../support/releases.ts';
import { selected } from './selection.ts';

/** The releases that have both alerts and `release rollback`, and the current build. */
const systems = [...releases.slice(releases.indexOf('4b02f0cd')), 'natswarm'];

const sum = (steps: readonly Step[], of: (step: Step) => number): number =>
  steps.reduce((total, step) => total + of(step), 0);
const commandsOf = ({ steps }: Outcome): readonly Step[] =>
  steps.filter(({ name }) => name !== 'idle' && name !== 'alert');

/** Lower is better in each. */
const metrics: Readonly<Record<string, (outcome: Outcome) => number>> = {
  FailedCommands: ({ steps }) => steps.filter((step) => step.code !== expectedCodeOf(step)).length,
  FailedRequests: ({ steps }) => sum(steps, ({ failures }) => failures.length),
  Restarts: ({ restarts }) => restarts,
  Warnings: ({ steps }) => sum(steps, ({ warnings }) => warnings.length),
  Alerts: ({ falseAlerts }) => falseAlerts.length,
  MissedAlerts: ({ steps, trueAlerts }) =>
    Number(steps.some(({ name }) => name === 'alert') && trueAlerts.length === 0),
  IdleSlowestMs: ({ steps }) =>
    sum(steps, ({ name, slowestMs }) => (name === 'idle' ? slowestMs : 0)),
  SlowestMs: ({ steps }) => Math.max(...steps.map(({ slowestMs }) => slowestMs)),
  DurationS: (outcome) =>
    Math.round(sum(commandsOf(outcome), ({ durationMs }) => durationMs) / 1_000),
};

/** Both the daemons and the commands are the system's own. */
async function measure(system: string, names: readonly string[]): Promise<Results> {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-applications-'));
  try {
    const entry = system === 'natswarm' ? builtEntry : releasedProgram(system, dir);
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [join(import.meta.dirname, 'applications-run.js'), ...names],
      { env: { ...process.env, NATSWARM_TEST_ENTRY: entry }, maxBuffer: 2 ** 26 },
    );
    return JSON.parse(stdout) as Results;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const transcriptOf = ({ steps, trueAlerts, falseAlerts }: Outcome): readonly string[] => [
  ...steps.map(({ name, output, failures }) =>
    [name, output, ...new Set(failures)].join('\n').trim(),
  ),
  ...[...trueAlerts, ...falseAlerts].map((alert) => `alert: ${alert}`),
];

/** The scenario of test/cluster/applications.test.ts, on one system after the other. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const names = selected(
    'APPLICATIONS_ROWS',
    applications.map(({ name }) => name),
  );
  const figures: Record<string, number> = {};
  const rows: (readonly (string | number)[])[] = [];
  for (const system of selected('APPLICATIONS_SYSTEMS', systems)) {
    progress(`measuring ${system}`);
    const { outcomes, otherAlerts } = await measure(system, names);
    for (const alert of otherAlerts) progress(`${system} alert: ${alert}`);
    for (const [name, outcome] of Object.entries(outcomes)) {
      for (const text of transcriptOf(outcome)) progress(`${name}.${system} ${text}`);
      for (const [metric, of] of Object.entries(metrics))
        figures[`${name}.${system}${metric}`] = of(outcome);
      const codes = commandsOf(outcome).map(({ code }) => String(code));
      const values = Object.values(metrics).map((of) => of(outcome));
      rows.push([name, system, codes.join(), outcome.versions.join(), ...values]);
    }
  }
  const header = ['Application', 'System', 'Exit codes', 'Versions', ...Object.keys(metrics)];
  const grouped = names.flatMap((name) => rows.filter(([first]) => first === name));
  for (const row of [header, header.map(() => '---'), ...grouped])
    process.stdout.write(`| ${row.join(' | ')} |\n`);
  return figures;
}
