import type { DependencyResponse } from '../../../domain/orchestration/sessions/dependency.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { Task } from '../../../domain/model/objects.ts';
import type { FileTarget } from '../../../domain/model/spec.ts';
import { pathOf, type Reference, referencesOf } from '../../../domain/spec/dependency.ts';
import { envSecretsOf } from '../../../domain/spec/env-secrets.ts';
import { expandFile } from '../../../domain/spec/expand-file.ts';
import { templateDataOf, type TemplateNode } from '../../../domain/spec/template/data.ts';
import { EngineError } from '../ports/executor.ts';
import type { FileStore, TaskHook } from '../ports/hooks.ts';
import { fetchDependency, type RequestPorts } from '../uplink.ts';

type Responses = ReadonlyMap<string, DependencyResponse>;

/** Puts secrets and configs into containers. They are requested for each task, and kept in memory until its container is removed. */
export const filesHook = (
  ports: RequestPorts,
  store: FileStore,
): Required<Pick<TaskHook, 'prepare' | 'removed'>> => ({
  /** Fetches the task's secrets and configs, and returns them as files and environment variables. Waits until there is a leader. */
  async prepare(task, host, scope) {
    const references = referencesOf(task.spec.ContainerSpec);
    const responses: Responses = new Map(
      await Promise.all(
        references.map(async (reference) => {
          const { kind, id, name } = reference;
          const request = { taskId: task.id, kind, id };
          return [keyOf(reference), await fetchDependency(ports, request, name, scope)] as const;
        }),
      ),
    );
    const env = Array.from(
      envSecretsOf(task.spec.ContainerSpec, task.serviceLabels),
      ([name, secret]) =>
        `${name}=${variableFrom(secret.name, bytesOf(task, secret, responses, host.node))}`,
    );
    const files = references.map(async (reference, i) => {
      // one secret may be two files with different owners
      const name = `${keyOf(reference)}-${i}`;
      const data = bytesOf(task, reference, responses, host.node);
      const target = reference.file as FileTarget;
      const source = await store.write(task.id, name, data, target, host.root);
      return { source, target: pathOf(reference) };
    });
    return { files: await Promise.all(files), env };
  },
  removed: (taskId) => store.remove(taskId),
});

/** Returns the content of a secret or config, expanded if it is a template. */
function bytesOf(
  task: Task,
  reference: Reference,
  responses: Responses,
  node: TemplateNode,
): Buffer {
  const rawOf = (one: Reference) => Buffer.from(responses.get(keyOf(one))?.data ?? '', 'base64');
  const raw = rawOf(reference);
  if (responses.get(keyOf(reference))?.isTemplate !== true) return raw;
  const textOf = (one: Reference): string => rawOf(one).toString();
  try {
    const { ContainerSpec } = task.spec;
    return Buffer.from(
      expandFile(raw.toString(), templateDataOf(task, node), ContainerSpec, textOf),
    );
  } catch (error) {
    const { kind, name } = reference;
    if (!(error instanceof Fault)) throw error;
    throw new EngineError(`expanding ${kind} ${name}: ${error.message}`, false);
  }
}

/** Maximum size of an environment variable's value. Linux allows 128 KiB including the name. */
const variableBytesMax = 127 * 1_024;

/** Returns a secret as a variable's value, without its final line break. It is validated here, because engine errors would quote it. */
function variableFrom(secret: string, data: Buffer): string {
  const text = data.toString();
  if (data.includes(0) || data.length > variableBytesMax || !data.equals(Buffer.from(text)))
    throw new EngineError(
      `secret ${secret} cannot be an environment variable: it must be UTF-8 text of at most 127 KiB`,
      false,
    );
  return text.replace(/\r?\n$/, '');
}

const keyOf = ({ kind, id }: Reference): string => `${kind}-${id}`;
