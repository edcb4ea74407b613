/** Determines whether a container has exited by itself. Its exit code does not show that: a server that is stopped may exit with 0. */
import type Docker from 'dockerode';
import type { ContainerExit } from '../actors/agent/ports/executor.ts';
import { exitError } from '../actors/agent/task-status.ts';
import type { RecordedExit } from '../domain/orchestration/sessions/interruption.ts';
import type { Task } from '../domain/model/objects.ts';
import { mayFinish } from '../domain/spec/labels/compose.ts';
import { linesOf } from '../lib/lines.ts';
import type { EngineEvents } from './docker-events.ts';

export interface ExitEvidence {
  readonly docker: Docker;
  readonly events: Pick<EngineEvents, 'hasBrokenSince' | 'signalOf'>;
  /** Reports whether the machine is shutting down, and so may stop containers without the engine. */
  readonly isShuttingDown?: (() => Promise<boolean>) | undefined;
  /** The node's record of the last shutdown. Only machines with systemd have one. */
  readonly recordedExits?: (() => readonly RecordedExit[]) | undefined;
}

/**
 * Adds what is known about the cause of an exit. An interruption needs positive evidence, because finished work must not run twice.
 * @param seenRunningAt the event count when the container was last found running
 */
export async function judgeExit(
  evidence: ExitEvidence,
  task: Task,
  exit: ContainerExit,
  seenRunningAt: number,
  scope: AbortSignal,
): Promise<ContainerExit> {
  const { docker, events, isShuttingDown, recordedExits } = evidence;
  const { id } = exit.container;
  const recorded = recordedExits?.().find(({ containerId }) => containerId === id)?.kind;
  const interrupted: ContainerExit = { ...exit, kind: 'interrupted' };
  if (recorded === 'interrupted') return interrupted;

  // Without live-restore, an engine stops its containers when it exits or, after a crash, when it starts again.
  if (events.hasBrokenSince(seenRunningAt)) {
    if (events.signalOf(id) === 'stop') return interrupted;
    if ((await pastEvents(docker, id, ['stop'], scope)).length > 0) return interrupted;
  }
  // A user's systemd unit may stop all containers while the machine shuts down.
  if (events.signalOf(id) && (await isShuttingDown?.())) return interrupted;

  if (exitError(exit) !== undefined) return exit;
  if (!mayFinish(task.serviceLabels)) return recorded ? { ...exit, kind: recorded } : exit;

  // The exit code is 0, and the service's restart label `unless-done` would count that as finished. Such a service is usually a server,
  // so it is restarted unless the engine remembers an exit without a signal.
  const actions = await pastEvents(docker, id, ['kill', 'die'], scope);
  const isDone = actions.join() === 'die' && !(await isShuttingDown?.());
  return isDone ? exit : { ...exit, reason: 'stopped from outside' };
}

/** Returns the actions of the container's events that the engine still has. It keeps its last 256 events, in memory. */
async function pastEvents(
  docker: Docker,
  id: string,
  wanted: readonly string[],
  scope: AbortSignal,
): Promise<readonly string[]> {
  const events = await docker.getEvents({
    since: 1,
    until: (Date.now() + 1) / 1_000,
    filters: JSON.stringify({ container: [id], event: wanted }),
    abortSignal: scope,
  });
  const actions: string[] = [];
  for await (const line of linesOf(events))
    actions.push((JSON.parse(line) as { Action: string }).Action);
  return actions;
}
