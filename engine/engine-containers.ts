import type { IncomingMessage } from 'node:http';
import type { ContainerInfo, ContainerInspectInfo } from 'dockerode';
import { type Exit, tailWith } from '../lib/process.ts';
import { hasStatus } from './docker-errors.ts';
import { framesOf } from './docker-logs.ts';
import type { EngineClient } from './engine-client.ts';

type Engine = Pick<EngineClient, 'send'>;
export type InspectedContainer = ContainerInspectInfo;

const pathOf = (name: string): string => `/containers/${encodeURIComponent(name)}`;

export const listContainers = (
  engine: Engine,
  query: { readonly all?: true; readonly filters?: object },
  signal?: AbortSignal,
): Promise<readonly ContainerInfo[]> =>
  engine.send({ path: '/containers/json', query, signal }) as Promise<readonly ContainerInfo[]>;

/** Reports whether a listed container is in any state but created, exited or dead. Paused and restarting ones are active. */
export const isActiveContainer = ({ State }: { readonly State: string }): boolean =>
  !['created', 'exited', 'dead'].includes(State);

export const inspectContainer = (
  engine: Engine,
  name: string,
  signal?: AbortSignal,
): Promise<InspectedContainer> =>
  engine.send({ path: `${pathOf(name)}/json`, signal }) as Promise<InspectedContainer>;

export const unpauseContainer = (
  { docker }: Pick<EngineClient, 'docker'>,
  name: string,
): Promise<unknown> => docker.getContainer(encodeURIComponent(name)).unpause();

/** Returns the last log lines of a container without a terminal, up to `lengthMax` characters. */
export async function logTailOf(
  engine: Engine,
  name: string,
  lengthMax: number,
  signal: AbortSignal,
): Promise<string> {
  const query = { stdout: true, stderr: true, tail: 5 };
  const log = await engine.send({ path: `${pathOf(name)}/logs`, query, isStream: true, signal });
  let text = '';
  for await (const { data } of framesOf(log as IncomingMessage))
    text = tailWith(text, Buffer.from(data).toString(), lengthMax);
  return text;
}

/** Rethrows an error unless the container is missing (404), or has exited or is being removed (409). */
function unlessEnded(error: unknown): void {
  if (!hasStatus(error, 404) && !hasStatus(error, 409)) throw error;
}

/** Kills a container and resolves when it has exited. One that is missing or not running is not an error. */
export async function killContainer(
  { docker }: Pick<EngineClient, 'docker'>,
  id: string,
  scope: AbortSignal,
): Promise<void> {
  await docker.getContainer(id).kill({ abortSignal: scope }).catch(unlessEnded);
}

/** Removes a container and its anonymous volumes, running or not. A missing one is not an error. */
export async function removeContainer(
  { docker }: Pick<EngineClient, 'docker'>,
  name: string,
  scope: AbortSignal,
): Promise<void> {
  await docker
    .getContainer(encodeURIComponent(name))
    .remove({ force: true, v: true, abortSignal: scope })
    .catch(unlessEnded);
}

export interface ExecOptions {
  /** Ends the connection, but not the command: the engine has no call for that. */
  readonly scope: AbortSignal;
  readonly env?: readonly string[];
  /** The command's output is read no faster than this resolves. */
  readonly onOutput?: (data: Uint8Array) => Promise<void>;
}

/** Runs a command in a container, without input. Rejects unless the engine reports its exit code. */
export async function execIn(
  engine: Engine,
  container: string,
  command: readonly string[],
  { scope: signal, env, onOutput }: ExecOptions,
): Promise<Exit> {
  const post = (path: string, body: object, isStream = false): Promise<unknown> =>
    engine.send({ method: 'POST', path, body, isStream, signal });
  const spec = { Cmd: command, Env: env, AttachStdout: true, AttachStderr: true };
  const { Id } = (await post(`${pathOf(container)}/exec`, spec)) as { readonly Id: string };
  const output = (await post(`/exec/${Id}/start`, { Tty: false }, true)) as IncomingMessage;
  let stderr = '';
  const decoder = new TextDecoder();
  for await (const { stream, data } of framesOf(output))
    if (stream === 'stdout') await onOutput?.(data);
    else stderr = tailWith(stderr, decoder.decode(data, { stream: true }));
  // the output has no end mark, so a lost connection looks like its end
  const { ExitCode: code } = (await engine.send({ path: `/exec/${Id}/json`, signal })) as {
    readonly ExitCode: number | null;
  };
  if (code === null) throw new Error('the engine closed the connection before the command ended');
  return { code, signal: null, stderr: stderr.trim(), isTimedOut: false };
}
