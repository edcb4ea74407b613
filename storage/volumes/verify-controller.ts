import { statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { decodedText } from '../../domain/common/decoded-text.ts';
import type {
  ContainerExit,
  ContainerRun,
  Controller,
  FoundContainer,
} from '../../actors/agent/ports/executor.ts';
import { type ContainerParts, noHooks } from '../../actors/agent/ports/hooks.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ContainerStatus } from '../../domain/model/objects.ts';
import type { Mount } from '../../domain/model/spec.ts';
import {
  outputMark,
  type VerifyPlan,
  verifySecretFile,
} from '../../domain/volumes/recovery/verify-plan.ts';
import { singleFile } from '../../engine/directories.ts';
import type { StorageTask } from '../../engine/docker-executor.ts';
import {
  createVolume,
  findVolume,
  listVolumes,
  removeVolume,
} from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import {
  execIn,
  inspectContainer,
  logTailOf,
  removeContainer,
} from '../../engine/engine-containers.ts';
import { readNote } from '../../engine/volume-notes.ts';
import { pause, systemClock, timeoutSignal } from '../../lib/clock.ts';
import { tailWith } from '../../lib/process.ts';
import { noContainer } from './backup-controller.ts';
import { plainVolume } from './engine-volumes.ts';
import { isOutOfMemory, withPrograms } from './programs.ts';
import { containersUsing } from './stores.ts';
import { restoreSnapshot } from './restore.ts';
import { withAttributeRetry } from './sandbox.ts';

/** The label of a scratch volume; its value is the volume being verified. This file never removes a volume that lacks the label. */
const scratchLabel = 'natswarm.scratch-of';
const imageLimit = { ms: 1_800_000, why: 'the image of the service has not arrived' } as const;
const cleanupMs = 600_000;
const outputLengthMax = 500;

async function removeScratch(
  engine: EngineClient,
  name: string,
  scope: AbortSignal,
): Promise<void> {
  if ((await findVolume(engine, name))?.Labels?.[scratchLabel] === undefined) return;
  for (const { Id } of await containersUsing(engine, name))
    await removeContainer(engine, Id, scope);
  await removeVolume(engine, name);
}

/** Removes all scratch volumes on this node, and the containers that use them. */
export async function removeScratchVolumes(
  engine: EngineClient,
  scope: AbortSignal,
): Promise<void> {
  for (const { Name } of await listVolumes(engine, { label: [scratchLabel] }))
    await removeScratch(engine, Name, scope);
}

/**
 * Reports whether the check's container may have this mount. Bind mounts that may expose a socket or a device are refused, because even
 * a read-only mount does not protect those. A bind mount of a path that this node lacks is refused too.
 */
function isHarmless({ Type, Source = '' }: Mount): boolean {
  if (Type !== 'bind') return true;
  const found = statSync(Source, { throwIfNoEntry: false });
  const mayHoldSockets =
    /^\/(?:var\/?)?$|^\/(?:(?:var\/)?run|dev|proc|sys|var\/lib\/docker)(?:\/|$)/.test(Source);
  return found !== undefined && (found.isFile() || found.isDirectory()) && !mayHoldSockets;
}

/**
 * Runs a backup verification as a task: it restores snapshots into scratch volumes, and may run a check command on them. All of it happens
 * in `prepare`, which a restarted daemon repeats.
 */
export class VerifyController implements Controller {
  readonly #context: StorageTask;
  readonly #plan: VerifyPlan;
  /** The scratch volumes that hold a bind-mounted file. */
  readonly #singleFileVolumes = new Set<string>();

  constructor(parts: StorageTask, plan: VerifyPlan) {
    this.#context = parts;
    this.#plan = plan;
  }

  async find(): Promise<FoundContainer> {
    return { kind: 'absent' };
  }

  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    const { files = [], ...parts } = await this.#context.files(scope);
    const secret = files.find(({ target }) => target === `/run/secrets/${verifySecretFile}`);
    const settings = decodedText(await readFile(secret?.source ?? ''));
    try {
      for (const copy of this.#plan.copies) await this.#restore(copy, settings, scope);
      const { check } = this.#plan;
      const serviceParts = { ...parts, files: files.filter((file) => file !== secret) };
      if (check) await this.#check(await this.#startService(serviceParts, scope), check, scope);
    } finally {
      await this.remove(timeoutSignal(cleanupMs));
    }
    return noContainer;
  }

  async start(): Promise<ContainerRun> {
    return { container: noContainer, ports: [] };
  }

  async wait(): Promise<ContainerExit> {
    return { container: noContainer };
  }

  /** Does nothing, because `prepare` cleans up when its scope ends. */
  async shutdown(): Promise<undefined> {}

  async remove(scope: AbortSignal): Promise<void> {
    for (const { scratch } of this.#plan.copies)
      await removeScratch(this.#context.engine, scratch, scope);
  }

  async #restore(
    copy: VerifyPlan['copies'][number],
    settings: string,
    scope: AbortSignal,
  ): Promise<void> {
    const { engine } = this.#context;
    const { volume: source, scratch, snapshot } = copy;
    await withAttributeRetry(async (hasProtectedAttributes) => {
      await removeScratch(engine, scratch, scope);
      await createVolume(engine, scratch, { [scratchLabel]: source });
      const spare = await plainVolume(engine, scratch);
      if (spare.Labels?.[scratchLabel] !== source)
        throw new Error(`volume ${scratch} already exists`);
      await restoreSnapshot({
        job: { do: 'restore', source, snapshot, settings },
        volume: scratch,
        presentDir: (await findVolume(engine, source))?.Mountpoint,
        spare,
        hasProtectedAttributes,
        scope,
        onProgress: () => undefined,
      });
      if (await readNote(spare, 'file')) this.#singleFileVolumes.add(scratch);
    }).catch((error: unknown) => {
      const verdict = isOutOfMemory(error) ? 'could not be tested' : 'does not restore';
      throw new Error(
        `snapshot ${snapshot.slice(0, 8)} of ${source} ${verdict}: ${errorText(error)}`,
      );
    });
  }

  /** Starts the service's container on the restored data, without a network. Resolves with the container's ID. */
  async #startService(parts: ContainerParts, scope: AbortSignal): Promise<string> {
    const { task, hooks, containerOf } = this.#context;
    const { ContainerSpec: container } = task.spec;
    // A restored single file lies inside its scratch volume, so only that subpath is mounted.
    const Mounts = (container.Mounts ?? [])
      .filter(isHarmless)
      .map((mount) =>
        this.#singleFileVolumes.has(mount.Source ?? '')
          ? { ...mount, VolumeOptions: { NoCopy: true, Subpath: singleFile } }
          : mount,
      );
    const spec = {
      ...task.spec,
      Networks: [{ Target: 'none' }],
      LogDriver: { Name: 'json-file', Options: { 'max-size': '1m' } },
      ContainerSpec: { ...container, Mounts },
    };
    const controller = containerOf(
      { ...task, spec },
      {
        ...noHooks,
        prepare: async () => parts,
        image: (_, own) => hooks.image(task, own),
        pinnedImage: (_, host, own) => hooks.pinnedImage(task, host, own),
      },
    );
    await withPrograms(scope, (own) => controller.prepare(own), imageLimit);
    return (await controller.start(scope)).container.id;
  }

  /** Repeats the check command while the service starts. Rejects if the service exits, or if the command has not passed by the timeout. */
  async #check(
    id: string,
    { command, timeoutMs }: NonNullable<VerifyPlan['check']>,
    scope: AbortSignal,
  ): Promise<void> {
    const { engine } = this.#context;
    let lastFailure = 'it has not ended';
    const repeat = async (own: AbortSignal): Promise<void> => {
      for (; ; await pause(systemClock, 1_000, own)) {
        own.throwIfAborted();
        let printed = '';
        const onOutput = async (data: Uint8Array): Promise<void> => {
          printed = tailWith(printed, Buffer.from(data).toString(), outputLengthMax);
        };
        const exit = await execIn(engine, id, command, { scope: own, onOutput }).catch(
          () => undefined,
        );
        if (exit?.code === 0) return;
        if (exit) lastFailure = withOutput(`exit code ${exit.code}`, exit.stderr || printed);
        const { State } = await inspectContainer(engine, id, own);
        if (!State.Running)
          throw new Error(
            withOutput(
              `the service has exited with code ${State.ExitCode} on the restored data`,
              await logTailOf(this.#context.engine, id, outputLengthMax, own),
            ),
          );
      }
    };
    await withPrograms(scope, repeat, { ms: timeoutMs, why: timedOut }).catch((error: unknown) => {
      if (errorText(error) !== timedOut) throw error;
      throw new Error(
        `the check command has not passed within ${timeoutMs / 1_000} s: ${lastFailure}`,
      );
    });
  }
}

const timedOut = 'timed out';

const withOutput = (error: string, output: string): string =>
  output.trim() === ''
    ? error
    : error + outputMark + output.trim().replaceAll(/\s+/g, ' ').slice(-outputLengthMax);
