import { randomUUID } from 'node:crypto';
import { PassThrough, type Writable } from 'node:stream';
import { errorText } from '../../domain/common/errors.ts';
import { variableValues } from '../../domain/monitoring/redaction/private-values.ts';
import { type PrivateValue, redact } from '../../domain/monitoring/redaction/redact.ts';
import type { BackupPlan } from '../../domain/spec/labels/backup.ts';
import {
  type ArchiveMatch,
  ArchiveMatcher,
} from '../../domain/volumes/transfers/archive-layout.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { execIn, inspectContainer, isActiveContainer } from '../../engine/engine-containers.ts';
import { within } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { gunzipped, isEmptyGzip, listArchive, Trailer } from './archive.ts';
import { eachFile, readListing } from './layout.ts';
import { type Launched, requireSuccess, writeTo } from './programs.ts';
import { containersUsing } from './stores.ts';

/** Runs the dump command of a backup, and checks that its output can be restored. */

export interface Dump extends Pick<Launched, 'stdout' | 'done'> {
  readonly warning?: string;
}

/** The container in which a dump runs. */
interface DumpTarget {
  readonly engine: EngineClient;
  readonly container: string;
  /** The values to redact from the dump's error output. */
  readonly variables: readonly PrivateValue[];
  /** An environment variable, `NAME=VALUE`, by which the dump's processes can be found and killed. The engine cannot stop an exec. */
  readonly mark: string;
}

/** Shells that report a failure anywhere in a pipeline. bash is the fallback, because Debian 12's sh lacks `pipefail`. */
const strictShells = [
  ['sh', '-o', 'pipefail'],
  ['bash', '--posix', '-O', 'xpg_echo', '-o', 'pipefail'],
] as const;
/** The exit code (SIGPIPE) of a command whose reader, such as `head`, has closed the pipe early. */
const brokenPipe = 141;
/** A script that kills the processes whose environment contains `$0`. */
const endScript =
  'for dir in /proc/[0-9]*; do grep -qs "$0" "$dir/environ" && kill "${dir#/proc/}"; done';
const endTimeoutMs = 10_000;

/** Starts the plan's dump command in a running container that uses the volume. */
export async function launchDump(
  engine: EngineClient,
  plan: BackupPlan,
  jobId: string,
  scope: AbortSignal,
): Promise<Dump> {
  const container = await containerFor(engine, plan);
  const variables = await variablesOf(engine, container, scope);
  const target: DumpTarget = {
    engine,
    container,
    variables,
    mark: markPrefixOf(jobId) + randomUUID(),
  };
  // End any earlier dump of this job, which a killed daemon may have left running.
  await killMarked(target, markPrefixOf(jobId));

  const [program, flag, script = ''] = plan.command;
  // A script with a pipe (`|`, not `||`) runs in a shell with pipefail if there is one, so that a failed dump is not saved as a backup.
  const hasPipeline = program === 'sh' && flag === '-c' && /(?<!\|)\|(?!\|)/.test(script);
  if (!hasPipeline) return startDump(target, plan.command, scope);
  for (const shell of strictShells) {
    const probe = execIn(engine, container, [...shell, '-c', ':'], { scope });
    if ((await probe.catch(() => undefined))?.code === 0)
      return startDump(target, [...shell, ...plan.command.slice(1)], scope, brokenPipe);
  }
  const warning =
    'the container has no shell with pipefail, so a failure inside the dump’s pipeline would go unnoticed. Remove the pipeline; restic compresses the dump itself';
  return { ...startDump(target, plan.command, scope), warning };
}

/** Runs a command and streams its output. If it fails or is aborted, its remaining processes are killed. */
function startDump(
  target: DumpTarget,
  command: readonly string[],
  scope: AbortSignal,
  toleratedExitCode?: number,
): Dump {
  const { engine, container, variables, mark } = target;
  const stdout = new PassThrough().on('error', () => undefined);
  const onOutput = (data: Uint8Array): Promise<void> => within(scope, writeTo(stdout, data));
  const done = execIn(engine, container, command, { scope, env: [mark], onOutput })
    .finally(() => stdout.end())
    .then(
      (exit) => {
        const stderr = redact(exit.stderr, variables);
        requireSuccess('the dump command', { ...exit, stderr }, toleratedExitCode);
      },
      (error: unknown) => {
        scope.throwIfAborted();
        throw new Error(`the dump command failed: ${errorText(error)}`);
      },
    );
  done.catch(() => killMarked(target, mark));
  return { stdout, done };
}

/** Returns the beginning that the marks of all dumps of one job share. */
const markPrefixOf = (jobId: string): string => `NATSWARM_DUMP=${jobId}-`;

/** Kills the processes whose environment contains the mark. Failures are ignored: without `sh` or `grep`, the dump keeps running. */
const killMarked = ({ engine, container }: DumpTarget, mark: string): Promise<unknown> =>
  execIn(engine, container, ['sh', '-c', endScript, mark], {
    scope: timeoutSignal(endTimeoutMs),
  }).catch(() => undefined);

/**
 * Returns the values of the container's environment variables, to redact them from the dump's error output, because they may be
 * passwords. Paths and lists of paths, such as `PATH`, are not redacted, because images define them and error messages need them.
 */
async function variablesOf(
  engine: EngineClient,
  container: string,
  scope: AbortSignal,
): Promise<readonly PrivateValue[]> {
  const { Config } = await inspectContainer(engine, container, scope);
  return variableValues(Config.Env ?? []).filter(({ text }) => !/^\/[a-z\d/:._-]*$/.test(text));
}

/** Returns a running container for the dump. It belongs to the plan's service, or else to the only service that uses the volume. */
async function containerFor(
  engine: EngineClient,
  { volume, service }: BackupPlan,
): Promise<string> {
  const running = (await containersUsing(engine, volume)).filter(isActiveContainer);
  const ids = new Map(
    running.map(({ Id, Labels }) => [Labels['com.docker.swarm.service.name'], Id]),
  );
  // Standalone containers have no service label.
  ids.delete(undefined);
  if (service === undefined && ids.size > 1)
    throw new Error(
      `several services use volume ${volume}: choose one for the dump with --service`,
    );
  const id = service === undefined ? [...ids.values()][0] : ids.get(service);
  if (id === undefined)
    throw new Error(
      `the dump needs a running task of ${service ?? 'a service'} with volume ${volume}`,
    );
  return id;
}

/** Copies a dump's output. Rejects if the command fails, or if its output is empty or gzip data without content. */
export async function copyDump(dump: Dump, to: Writable): Promise<void> {
  let head = Buffer.alloc(0);
  for await (const data of dump.stdout as AsyncIterable<Buffer>) {
    if (head.length < 1_024) head = Buffer.concat([head, data.subarray(0, 1_024)]);
    await writeTo(to, data);
  }
  await dump.done;
  if (head.length === 0 || isEmptyGzip(head))
    throw new Error('the dump command has printed nothing');
}

/**
 * Copies the tar archive of `--dump-tar` without its gzip compression, and checks that it is complete. It compares the entries with the
 * files in the volume `dir`, and resolves with the directory in which they belong, or with the reason why none matches.
 */
export async function copyTarDump(
  dump: Dump,
  to: Writable,
  dir: string,
  scope: AbortSignal,
): Promise<ArchiveMatch> {
  const matcher = new ArchiveMatcher();
  const trailer = new Trailer();
  const tar = listArchive(scope);
  const copy = async (): Promise<void> => {
    for await (const data of gunzipped(dump.stdout)) {
      trailer.add(data);
      // tar's exit code explains why it has stopped reading
      await Promise.all([writeTo(to, data), writeTo(tar.stdin, data).catch(() => tar.done)]);
    }
    await dump.done;
    tar.stdin.end();
  };
  await Promise.all([copy(), readListing(tar, matcher)]).catch(async (error: unknown) => {
    // If the dump command has failed, throw its error, because that is the cause of the broken archive.
    if (dump.stdout.readableEnded) await dump.done;
    const text = errorText(error);
    const isZlib = (error as NodeJS.ErrnoException).code?.startsWith('Z_');
    throw isZlib || text.startsWith('tar failed:') ? notTar(text) : error;
  });
  if (!trailer.isComplete) throw notTar('it is empty or cut off');
  await eachFile(dir, scope, (file) => matcher.addPresent(file));
  return matcher.result();
}

const notTar = (why: string): Error =>
  new Error(
    `the dump is not a complete tar archive (${why}). --dump-tar takes plain or gzip archives; use --dump for other output`,
  );
