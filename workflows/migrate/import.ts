/**
 * Recreates an exported swarm in the new one. Objects are created before those that refer to them: first the swarm's settings and node
 * labels, then networks, configs, secrets and volumes, and services last. An object that cannot be created does not stop the import; its
 * error is appended to the list `failed`.
 */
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
  const Spec = mergeSettings(cluster.Spec, moved.Cluster.Spec);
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
  // A secret with a driver has no content of its own.
  const secretContent = ({ Name, Driver }: MovedFile): string | undefined =>
    Driver === undefined ? readSecret(dir, Name)?.toString('base64') : '';
  const hasAllSecrets = await makeFiles(
    sendRequest,
    'secret',
    moved.Secrets,
    failed,
    secretContent,
  );
  if (hasAllSecrets) deleteExportedSecrets(dir, moved.Secrets);
  await makeVolumes(sendRequest, moved.Volumes ?? [], failed);
  await makeServices(sendRequest, moved, failed);
  return failed;
}

/** Deletes the secret files that the export wrote, and names those that remain because the user has put them there. */
function deleteExportedSecrets(dir: string, secrets: readonly MovedFile[]): void {
  removeSecrets(dir);
  const remainingFiles = secrets.map(({ Name }) => secretPath(dir, Name)).filter(existsSync);
  for (const file of remainingFiles)
    progress(`Kept ${file}: the export has no record of writing it. The swarm no longer needs it.`);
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
function mergeSettings(spec: object, exported: object): object {
  const merged: Record<string, object> = { ...spec };
  for (const [name, section] of Object.entries(exported as JsonObject)) {
    if (section === undefined || section === null) continue;
    merged[name] = { ...merged[name], ...(section as object) };
  }
  return merged;
}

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
  const create = (service: Spec): Promise<void> =>
    attempt(`service ${service.Name}`, failed, async () =>
      makeService(sendRequest, withIds(heldSpec(service, moved), idOf)),
    );
  for (let i = 0; i < missing.length; i += parallelCreates)
    await Promise.all(missing.slice(i, i + parallelCreates).map(create));
}

/** Creates a service. A port or volume conflict is overridden (`remedyFor`), because the service has run like this in the old swarm. */
async function makeService(sendRequest: SendRequest, spec: Spec): Promise<void> {
  try {
    await sendRequest('POST', '/services/create', spec);
  } catch (error) {
    const [conflict] = userMessage(error).split('. ');
    const remedy = remedyFor(error, spec);
    // An unchanged spec means that the remedy has been tried already.
    if (remedy === undefined || sameData(remedy.spec, spec)) throw error;
    progress(`service ${spec.Name}: ${conflict}; ${remedy.description}`);
    await makeService(sendRequest, remedy.spec);
  }
}

/** Returns a spec that overrides a conflict over a host's port or a shared volume, with a description. Returns undefined otherwise. */
function remedyFor(
  error: unknown,
  spec: Spec,
): { readonly spec: Spec; readonly description: string } | undefined {
  if (hasReason(error, 'port-in-use'))
    return {
      spec: { ...spec, Labels: { ...spec.Labels, [takeOverLabel]: 'true' } },
      description: `keeping it published with the label ${takeOverLabel}`,
    };
  if (hasReason(error, 'volume-in-use'))
    return {
      spec: withExternalVolumes(spec),
      description: 'keeping it shared, as in the old swarm',
    };
  return undefined;
}

/** Marks a spec's volumes as external by removing the stack label from their mounts. */
function withExternalVolumes(spec: Spec): Spec {
  const external = structuredClone(spec);
  for (const { VolumeOptions } of external.TaskTemplate.ContainerSpec?.Mounts ?? [])
    Reflect.deleteProperty(VolumeOptions?.Labels ?? {}, stackLabel);
  return external;
}
