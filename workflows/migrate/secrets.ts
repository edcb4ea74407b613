import { existsSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { ApiInfo } from '../../api/view/info.ts';
import { progress } from '../../client/progress.ts';
import { waitFor } from '../../client/wait.ts';
import { errorText } from '../../domain/common/errors.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { framesOf } from '../../engine/docker-logs.ts';
import { isNotFound } from '../../lib/http-error.ts';
import { requestHost } from '../../client/daemon-request.ts';
import type { DaemonHost } from '../../client/host.ts';
import { type SendRequest, Client } from '../../client/client.ts';
import {
  type ApiFile,
  type ApiNode,
  type ApiTask,
  filtered,
} from '../../domain/model/docker-api.ts';

/** The name of the temporary service (the helper) that mounts the secrets. */
export const helperName = 'natswarm-migrate-secrets';

/** The helper task's lifetime, so that it exits by itself if this command is killed. */
const helperSeconds = '600';
/** Host directories that the helper mounts, so that the host's `cat` and its libraries work with any image. */
const programDirs = ['/usr', '/bin', '/lib', '/lib64'];

/** Returns the secrets' contents by name. The API hides them, so a temporary service mounts them, and they are read from its container. */
export async function readSecrets(
  host: DaemonHost,
  { Name, Swarm }: ApiInfo,
  secrets: readonly ApiFile[],
): Promise<ReadonlyMap<string, Buffer>> {
  const contents = new Map<string, Buffer>();
  // Templated secrets are skipped, because containers receive only the evaluated template.
  const readableSecrets = secrets.filter(
    ({ Spec }) => Spec.Driver === undefined && !Spec.Templating,
  );
  if (readableSecrets.length === 0) return contents;
  const { sendRequest } = new Client(host);
  if (!host.url.startsWith('unix:'))
    throw new Error('secrets are read on the manager itself: run this there, or use --no-secrets');
  const node = await sendRequest<ApiNode>('GET', `/nodes/${Swarm.NodeID}`);
  if (node.Spec.Availability !== 'active')
    throw new Error(
      `secrets are read by a task on this manager, and ${Name} accepts no tasks (${node.Spec.Availability}): ` +
        `run this on another manager, use --no-secrets, or: docker node update --availability active ${shellWord(Name)}`,
    );
  // The helper prefers the image of a running container, because that image is known to work on this node.
  const [runningContainer] = await sendRequest<{ readonly ImageID: string }[]>(
    'GET',
    '/containers/json',
  );
  const [anyImage] = await sendRequest<{ readonly Id: string }[]>('GET', '/images/json');
  const image = runningContainer?.ImageID ?? anyImage?.Id;
  if (image === undefined)
    throw new Error(`${Name} has no image to read secrets with: pull one, or use --no-secrets`);
  await removeHelper(sendRequest);
  const exit = (): never => process.exit(130);
  const onSignal = (): void => {
    removeHelper(sendRequest).then(exit, exit);
  };
  process.once('SIGINT', onSignal).once('SIGTERM', onSignal);
  try {
    await sendRequest('POST', '/services/create', helperSpec(Swarm.NodeID, image, readableSecrets));
    const container = await waitFor(
      'a task that has the secrets',
      () => helperTask(sendRequest),
      90,
    );
    for (const { ID, Spec } of readableSecrets)
      contents.set(Spec.Name, await contentOf(host, container, ID));
    return contents;
  } finally {
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal);
    await removeHelper(sendRequest);
  }
}

const helperSpec = (nodeId: string, Image: string, secrets: readonly ApiFile[]): object => ({
  Name: helperName,
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: {
    ContainerSpec: {
      Image,
      Command: ['/bin/sleep', helperSeconds],
      User: '0:0',
      Dir: '/',
      StopGracePeriod: 0,
      Healthcheck: { Test: ['NONE'] },
      Mounts: programDirs
        .filter((dir) => existsSync(dir))
        .map((dir) => ({ Type: 'bind', Source: dir, Target: dir, ReadOnly: true })),
      Secrets: secrets.map(({ ID, Spec }) => ({
        SecretID: ID,
        SecretName: Spec.Name,
        File: { Name: ID, UID: '0', GID: '0', Mode: 0o400 },
      })),
    },
    LogDriver: { Name: 'none' },
    RestartPolicy: { Condition: 'none' },
    Placement: { Constraints: [`node.id==${nodeId}`] },
  },
});

/** Returns the ID of the helper's container, or undefined while its task is not running yet. Throws if the task has exited. */
async function helperTask(sendRequest: SendRequest): Promise<string | undefined> {
  const [task] = await sendRequest<ApiTask[]>('GET', filtered('/tasks', { service: [helperName] }));
  const { State = '', Err, ContainerStatus } = task?.Status ?? {};
  if (['failed', 'rejected', 'complete', 'shutdown'].includes(State))
    throw new Error(`cannot read secrets: the task that mounts them has exited: ${Err ?? State}`);
  return State === 'running' ? ContainerStatus?.ContainerID : undefined;
}

async function contentOf(host: DaemonHost, container: string, secretId: string): Promise<Buffer> {
  const { sendRequest } = new Client(host);
  const Cmd = ['/bin/cat', `/run/secrets/${secretId}`];
  const exec = await sendRequest<{ readonly Id: string }>('POST', `/containers/${container}/exec`, {
    AttachStdout: true,
    AttachStderr: true,
    Cmd,
  });
  const start = { method: 'POST', path: `/exec/${exec.Id}/start`, body: { Detach: false } };
  const { body } = await requestHost(host, start);
  const parts: Buffer[] = [];
  for await (const { stream, data } of framesOf(Readable.from([body])))
    if (stream === 'stdout') parts.push(Buffer.from(data));
  const { ExitCode } = await sendRequest<{ readonly ExitCode: number | null }>(
    'GET',
    `/exec/${exec.Id}/json`,
  );
  if (ExitCode !== 0) throw new Error(`cannot read a secret: cat exited with code ${ExitCode}`);
  return Buffer.concat(parts);
}

async function removeHelper(sendRequest: SendRequest): Promise<void> {
  await sendRequest('DELETE', `/services/${helperName}`).catch((error: unknown) => {
    if (!isNotFound(error))
      progress(
        `The service ${helperName}, which mounts all secrets, may still exist (${errorText(error)}): remove it.`,
      );
  });
}
