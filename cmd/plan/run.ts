import { Client } from '../../client/client.ts';
import { compareText } from '../../domain/common/ids.ts';
import type { ApiObject } from '../../domain/model/docker-api.ts';
import { rotatedSecretWarning } from '../../domain/releases/secret-values.ts';
import { requestHost, findHost } from '../../client/daemon-request.ts';
import type { DaemonHost } from '../../client/host.ts';
import { columns } from '../../lib/columns.ts';
import { isOneOffJob } from '../../compose/stack-api.ts';
import type { StackDeployOptions } from '../../compose/submit/stack-deploy.ts';
import { type PlanRow, planRow } from '../../compose/plan/plan.ts';
import type { RehearsedCall } from '../../compose/plan/rehearsal.ts';
import {
  rehearse,
  type ReleaseOptions,
  rehearsedSubmission,
  withResolveImage,
} from '../../compose/submit/submission.ts';
import { showWarnings } from '../release/follow.ts';
import { checkRelease, type Verdict } from './check.ts';

// Previews a deploy, for `natswarm plan` and `natswarm deploy --dry-run`:
// 1. The docker CLI runs against a proxy that records its write requests, the "steps", instead of applying them.
// 2. The leader checks the resulting release without committing it. Its response is the "verdict".
// 3. Each step is compared with the object's current state, which gives a row with a mark: `+` created, `~` changed, `-` removed,
//    `!` refused, `?` unknown whether it would change.

export interface PlanOptions extends StackDeployOptions {
  readonly host?: string;
  /** Secrets and configs get new content under their names. */
  readonly renewsContents?: boolean;
  /** Unlike Docker's, this deploy's `--prune` does not remove one-off jobs. */
  readonly keepsJobs?: boolean;
  /** Set for a preview of `natswarm deploy`, which has its own rules for failed registry lookups. */
  readonly isRelease?: boolean;
  readonly releaseOptions?: ReleaseOptions;
}

/** Resolves with what `docker stack deploy` would change, or rejects with its error. Sets exit code 1 for a refusal, and 2 for changes. */
export async function plan(stack: string, options: PlanOptions): Promise<string> {
  const daemon = await findHost(options.host);
  const { steps, cliOutput } = await rehearse(daemon, stack, options);
  const submission = {
    ...rehearsedSubmission(stack, steps),
    ...options.releaseOptions,
    prune: options.prune,
  };
  const request = options.isRelease ? withResolveImage(submission, options) : submission;
  const verdict = await checkRelease(daemon, request);
  const rows = await rowsOf(daemon, steps, options, verdict);
  showPlanWarnings(cliOutput, verdict, options);
  // The leader reports only its first refusal, which an existing `!` row already shows.
  if (verdict.refusal && !rows.some(isRefusal)) rows.push(verdict.refusal);
  const isRefused = rows.some(isRefusal);
  const placement = options.isRelease && !isRefused ? await placementLines(daemon, steps) : [];
  if (rows.length === 0) return ['Nothing would change.', ...placement].join('\n');
  process.exitCode = isRefused ? 1 : 2;
  return [...rows.flatMap(linesOf), ...placement].join('\n');
}

const isRefusal = ({ mark }: PlanRow): boolean => mark === '!';

const linesOf = ({ mark, text, details }: PlanRow): readonly string[] => [
  `${mark} ${text}`,
  ...details.map((detail) => `    ${detail}`),
];

/** Prints the warnings of the docker CLI and of the leader, and those about secrets that keep a newer value. */
function showPlanWarnings(
  cliOutput: string,
  { refusal, warnings, secrets }: Verdict,
  options: PlanOptions,
): void {
  // `kept` means that the project has a value which `natswarm secret update` has since replaced. `natswarm deploy` keeps the newer value
  // and warns. `docker stack deploy` refuses such a secret, so it gets a `!` row instead.
  const keptSecrets = [...(secrets ?? [])].filter(
    ([, change]) => change === 'kept' && options.renewsContents,
  );
  const secretWarnings = keptSecrets.map(([name]) => rotatedSecretWarning(name));
  // The docker CLI's warning about an unresolved image would contradict the refusal.
  showWarnings(refusal && options.isRelease ? '' : cliOutput, [...warnings, ...secretWarnings]);
}

/** Returns a table that previews on which node each stateful task would run and why, or no lines if there is no such task. */
async function placementLines(
  daemon: DaemonHost,
  steps: readonly RehearsedCall[],
): Promise<readonly string[]> {
  const services = steps.flatMap(({ noun, body }) => (noun === 'service' && body ? [body] : []));
  const tasks = await new Client(daemon).call('volume.placement', { services });
  const rows = tasks
    .toSorted((a, b) => compareText(a.task, b.task))
    .map(({ task, node = '(waits)', reason }) => [task, node, reason]);
  return rows.length === 0 ? [] : ['', ...columns([['STATEFUL TASK', 'NODE', 'DATA'], ...rows])];
}

/** Compares each recorded write request with the object's current state in the swarm, and returns the plan's rows, sorted. */
async function rowsOf(
  daemon: DaemonHost,
  steps: readonly RehearsedCall[],
  { renewsContents, keepsJobs }: PlanOptions,
  { refusal, images, secrets }: Verdict,
): Promise<PlanRow[]> {
  const readObject = async (path: string): Promise<unknown> => {
    const { status, body } = await requestHost(daemon, { method: 'GET', path });
    return status === 200 ? JSON.parse(body.toString()) : undefined;
  };
  const all = ((await readObject('/networks')) ?? []) as readonly ApiObject[];
  const networks = new Map(all.map(({ Name = '', Id = '' }) => [Name, Id]));
  const rows: PlanRow[] = [];
  for (const step of steps) {
    // `word` is the ID or name in the request's URL. It is empty for a request that creates the object.
    const found = step.word === '' ? undefined : await readObject(`/${step.noun}s/${step.word}`);
    const object = found as ApiObject | undefined;
    if (keepsJobs && step.verb === 'remove' && isOneOffJob(object?.Spec)) continue;
    const row = planRow(step, object, networks, { renewsContents, images, secrets });
    // A `?` row is a secret that may change. It is left out if the deploy is refused, because then no secret changes.
    if (row === undefined || (refusal && row.mark === '?')) continue;
    rows.push(row);
  }
  // the CLI sends them in a random order
  return rows.sort((a, b) => compareText(a.text, b.text));
}
