import { existsSync } from 'node:fs';
import { type SendRequest, Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { progress } from '../../client/progress.ts';
import { userMessage } from '../../client/user-message.ts';
import { hasReason } from '../../domain/common/fault-reasons.ts';
import type { ApiCluster, ApiNetwork, ApiService, Spec } from '../../domain/model/docker-api.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { takeOverLabel } from '../../domain/spec/labels/publish.ts';
import { stackLabel } from '../../domain/spec/labels/stack.ts';
import { attempt } from './attempt.ts';
import { readExport } from './folder.ts';
import { replaceIngress } from './ingress.ts';
import { labelNodes } from './nodes.ts';
import { idsOf, managerInfo } from './read.ts';
import { heldSpec } from './roles.ts';
import { readSecret, removeSecrets, secretPath } from './secret-files.ts';
import { type SwarmExport, type MovedFile, withIds } from './translate.ts';
import { makeVolumes } from './volumes.ts';

/** Creates the exported objects that the swarm lacks, and returns messages for those that failed. It is safe to repeat. */
export async function importSwarm(host: DaemonHost, dir: string): Promise<readonly string[]> {
  const moved = readExport(dir);
  const { sendRequest } = new Client(host);
  await managerInfo(host);
  const cluster = await sendRequest<ApiCluster>('GET', '/swarm');
  if (cluster.ID === moved.Cluster.ID)
    throw new Error(
      `${host.url} (${host.from}) is in the swarm that was exported: name a manager of the new one with --host`,
    );
  const Spec = merged(cluster.Spec, moved.Cluster.Spec);
  if (!sameData(Spec, cluster.Spec))
    await sendRequest('POST', `/swarm/update?version=${cluster.Version.Index}`, Spec);
  // Show the key before the exported secret files are deleted. The swarm then has the only copy of the secrets, and a restarted manager
  // needs the key to open that copy.
  if (moved.Cluster.Spec.EncryptionConfig?.AutoLockManagers) await showUnlockKey(sendRequest);
  await labelNodes(sendRequest, moved.Nodes);
  const failed: string[] = [];
  if (moved.Ingress !== undefined) await replaceIngress(sendRequest, moved.Ingress, failed);
  await makeNetworks(sendRequest, moved, failed);
  await makeFiles(sendRequest, 'config', moved.Configs, failed, ({ Data }) => Data);
  const hasAllSecrets = await makeFiles(
    sendRequest,
    'secret',
    moved.Secrets,
    failed,
    ({ Name, Driver }) => (Driver === undefined ? readSecret(dir, Name)?.toString('base64') : ''),
  );
  if (hasAllSecrets) {
    removeSecrets(dir);
    for (const file of moved.Secrets.map(({ Name }) => secretPath(dir, Name)).filter(existsSync))
      progress(
        `Kept ${file}: the export has no record of writing it. The swarm no longer needs it.`,
      );
  }
  await makeVolumes(sendRequest, moved.Volumes ?? [], failed);
  await makeServices(sendRequest, moved, failed);
  return failed;
}

async function showUnlockKey(sendRequest: SendRequest): Promise<void> {
  const { UnlockKey } = await sendRequest<{ readonly UnlockKey: string }>(
    'GET',
    '/swarm/unlockkey',
  );
  process.stdout.write(
    `Autolock is on, with a new unlock key:\n\n    ${UnlockKey}\n\n` +
      'Store it in a password manager. A restarted manager needs it for "docker swarm unlock"; the old swarm\'s key does not work.\n',
  );
}

/** The number of services that are created in parallel. */
const parallelCreates = 8;

type JsonObject = Readonly<Record<string, unknown>>;

/** Merges the exported swarm settings into the new swarm's spec, section by section. */
const merged = (spec: object, given: object): object => ({
  ...spec,
  ...Object.fromEntries(
    Object.entries(given as JsonObject)
      .filter(([, value]) => value !== undefined && value !== null)
      .map(([key, value]) => [
        key,
        { ...(spec as Record<string, object>)[key], ...(value as object) },
      ]),
  ),
});

async function makeNetworks(
  sendRequest: SendRequest,
  { Networks }: SwarmExport,
  failed: string[],
): Promise<void> {
  const existing = new Set(
    (await sendRequest<ApiNetwork[]>('GET', '/networks'))
      .filter(({ Scope }) => Scope === 'swarm')
      .map(({ Name }) => Name),
  );
  for (const body of Networks)
    if (!existing.has(body.Name))
      await attempt(`network ${body.Name}`, failed, () =>
        sendRequest('POST', '/networks/create', body),
      );
}

/** Creates the missing secrets or configs, and reports whether all of them exist afterwards. */
async function makeFiles(
  sendRequest: SendRequest,
  kind: 'secret' | 'config',
  files: readonly MovedFile[],
  failed: string[],
  contentOf: (file: MovedFile) => string | undefined,
): Promise<boolean> {
  const earlierFailureCount = failed.length;
  const existing = await idsOf(sendRequest, kind);
  for (const file of files) {
    if (existing.has(file.Name)) continue;
    const Data = contentOf(file);
    if (Data === undefined)
      failed.push(
        `${kind} ${file.Name}: its content is missing: docker ${kind} create ${shellWord(file.Name)} FILE`,
      );
    else
      await attempt(`${kind} ${file.Name}`, failed, () =>
        sendRequest('POST', `/${kind}s/create`, { ...file, Data }),
      );
  }
  return failed.length === earlierFailureCount;
}

async function makeServices(
  sendRequest: SendRequest,
  moved: SwarmExport,
  failed: string[],
): Promise<void> {
  const existing = new Set(
    (await sendRequest<ApiService[]>('GET', '/services')).map(({ Spec }) => Spec.Name),
  );
  const ids = {
    secret: await idsOf(sendRequest, 'secret'),
    config: await idsOf(sendRequest, 'config'),
  };
  const idOf = (kind: 'secret' | 'config', name: string): string => {
    const id = ids[kind].get(name);
    if (id === undefined) throw new Error(`its ${kind} ${name} does not exist yet`);
    return id;
  };
  const missing = moved.Services.filter(({ Name }) => !existing.has(Name));
  for (let i = 0; i < missing.length; i += parallelCreates)
    await Promise.all(
      missing
        .slice(i, i + parallelCreates)
        .map((service) =>
          attempt(`service ${service.Name}`, failed, async () =>
            makeService(sendRequest, withIds(heldSpec(service, moved), idOf)),
          ),
        ),
    );
}

/** Creates a service. A port or volume conflict is overridden (`remedyFor`), because the service has run like this in the old swarm. */
async function makeService(sendRequest: SendRequest, spec: Spec): Promise<void> {
  try {
    await sendRequest('POST', '/services/create', spec);
  } catch (error) {
    const [conflict] = userMessage(error).split('. ');
    const [remedied, remedy] = remedyFor(error, spec) ?? [spec];
    if (sameData(remedied, spec)) throw error;
    progress(`service ${spec.Name}: ${conflict}; ${remedy}`);
    await makeService(sendRequest, remedied);
  }
}

/** Returns a spec that overrides a conflict over a host's port or a shared volume, with a description. Returns undefined otherwise. */
function remedyFor(error: unknown, spec: Spec): readonly [Spec, string] | undefined {
  if (hasReason(error, 'port-in-use'))
    return [
      { ...spec, Labels: { ...spec.Labels, [takeOverLabel]: 'true' } },
      `keeping it published with the label ${takeOverLabel}`,
    ];
  if (hasReason(error, 'volume-in-use'))
    return [withExternalVolumes(spec), 'keeping it shared, as in the old swarm'];
  return undefined;
}

/** Marks a spec's volumes as external by removing the stack label from their mounts. */
function withExternalVolumes(spec: Spec): Spec {
  const external = structuredClone(spec);
  for (const { VolumeOptions } of external.TaskTemplate.ContainerSpec?.Mounts ?? [])
    Reflect.deleteProperty(VolumeOptions?.Labels ?? {}, stackLabel);
  return external;
}
