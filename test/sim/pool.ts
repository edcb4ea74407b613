import { type ChildProcess, fork } from 'node:child_process';

/** Processor time is what limits a run: threads beside the one that simulates, and traces of errors that are expected, cost it. */
const flags = ['--single-threaded-gc', '--max-semi-space-size=128', '--stack-trace-limit=0'];
/** A seed takes a few seconds; one that takes so long, ms, goes round in a circle. */
const hangMs = 300_000;

export interface Pool<Job, Report> {
  /** The path of a program that responds to each job that it is sent with a report. */
  readonly worker: string;
  readonly processes: number;
  /** Returns the report of a job whose process has died or hung. */
  readonly lost: (job: Job, message: string) => Report;
}

/** Runs every job, as many at the same time as there are processes. `onReport` is called for each as it ends, in no order. */
export async function runAll<Job extends object, Report>(
  { worker, processes, lost }: Pool<Job, Report>,
  jobs: Iterable<Job>,
  onReport: (report: Report) => void,
): Promise<void> {
  const queue = jobs[Symbol.iterator]();
  const work = async (): Promise<void> => {
    let child: ChildProcess | undefined;
    for (let next = queue.next(); next.done !== true; next = queue.next()) {
      if (child?.connected !== true) child = fork(worker, { execArgv: flags });
      onReport(await runOn(child, next.value, lost));
    }
    if (child?.connected) child.disconnect();
  };
  await Promise.all(Array.from({ length: processes }, work));
}

function runOn<Job extends object, Report>(
  child: ChildProcess,
  job: Job,
  lost: Pool<Job, Report>['lost'],
): Promise<Report> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), hangMs);
    const end = (report: Report): void => {
      clearTimeout(timer);
      child.removeAllListeners();
      resolve(report);
    };
    child.once('message', (report) => end(report as Report));
    child.once('exit', (code, signal) =>
      end(lost(job, `the process that ran it ended (${signal ?? `code ${code}`})`)),
    );
    child.send(job);
  });
}
