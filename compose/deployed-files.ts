/**
 * Before 0.5, natswarm sent project files with all their write bits, and with the metadata files beside them. Dropping either would
 * replace a service's tasks, so the service keeps them until one of its files changes.
 */
import { readFileSync } from 'node:fs';
import type { ApiService } from '../domain/model/docker-api.ts';
import { isWithin } from '../domain/volumes/directories.ts';
import { type FileUse, modeBits } from './printed-forms.ts';
import { escaped, isMetadataFile, portableMode } from './project-files.ts';
import type { ComposeService } from './service.ts';
import type { StackApi } from './stack-api.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, type DeployTarget } from './stateful.ts';

const kinds = ['configs', 'secrets'] as const;
type Kind = (typeof kinds)[number];

interface DeployedFile {
  readonly kind: Kind;
  readonly use: Required<FileUse>;
}

interface StoredConfig {
  readonly Spec: { readonly Name: string; readonly Data?: string };
}

/** Returns the project with the modes and metadata files that its services keep. It sends a request only if a service has any. */
export async function withDeployedFiles(
  project: ComposeProject,
  api: StackApi,
  target: DeployTarget,
): Promise<ComposeProject> {
  const services = { ...project.services };
  const contents = { configs: { ...project.configs }, secrets: { ...project.secrets } };
  let stored: readonly StoredConfig[] | undefined;
  for (const [name, service] of Object.entries(services)) {
    const deployed = filesIn(deployedAs(target, name));
    const writable = deployed.filter((file) => differsInWriteBits(file, service, project));
    const metadata = deployed.filter((file) => isOmitted(file, service, deployed));
    if (writable.length + metadata.length === 0) continue;
    stored ??= await api.list<StoredConfig>('configs');
    if (hasChangedFile(service, project, stored)) continue;
    services[name] = withKept(service, writable, metadata);
    for (const { kind, use } of metadata) contents[kind][use.source] ??= { external: true };
    const worldWritable = writable.find(({ use }) => (modeBits(use.mode) & 0o002) !== 0)?.use;
    if (worldWritable)
      target.warn(
        `Warning: ${name}: ${worldWritable.target} keeps its deployed mode ${worldWritable.mode}, because a change would replace the tasks. To correct all modes of the service, edit that file and deploy again`,
      );
  }
  return { ...project, ...contents, services };
}

function filesIn(deployed: ApiService | undefined): readonly DeployedFile[] {
  const spec = deployed?.Spec.TaskTemplate.ContainerSpec;
  const references = {
    configs: spec?.Configs?.map(({ ConfigName, File }) => ({ source: ConfigName, File })),
    secrets: spec?.Secrets?.map(({ SecretName, File }) => ({ source: SecretName, File })),
  };
  return kinds.flatMap((kind) =>
    (references[kind] ?? []).flatMap(({ source = '', File }) => {
      if (!File) return [];
      const { Name = '', UID: uid = '0', GID: gid = '0', Mode = 0 } = File;
      return { kind, use: { source, target: escaped(Name), uid, gid, mode: Mode.toString(8) } };
    }),
  );
}

/** A mode that the Compose file declares always applies, so this is true only for a project file. */
function differsInWriteBits(
  { kind, use }: DeployedFile,
  service: ComposeService,
  project: ComposeProject,
): boolean {
  const wanted = service[kind]?.find(({ target }) => target === use.target);
  if (wanted?.source !== use.source || !project[kind]?.[use.source]?.['x-project-file'])
    return false;
  return wanted.mode !== use.mode && wanted.mode === portableMode(modeBits(use.mode));
}

/** Whether it is a metadata file of a directory that is still sent. Such a directory is mounted as a tmpfs. */
function isOmitted(
  { use }: DeployedFile,
  { volumes = [], configs = [], secrets = [] }: ComposeService,
  deployed: readonly DeployedFile[],
): boolean {
  const exists = (path: string): boolean => deployed.some((one) => isWithin(one.use.target, path));
  const isInDirectory = volumes.some(
    ({ type, target = '' }) => type === 'tmpfs' && isWithin(use.target, target.replace(/\/$/, '')),
  );
  const isMounted = [...configs, ...secrets].some(({ target }) => target === use.target);
  return isInDirectory && !isMounted && isMetadataFile(use.target, exists);
}

/** Whether one of the service's project files is new or edited. The content of secrets cannot be compared. */
function hasChangedFile(
  { configs = [] }: ComposeService,
  project: ComposeProject,
  stored: readonly StoredConfig[],
): boolean {
  return configs.some(({ source }) => {
    const { file, content = '', 'x-project-file': isProjectFile } = project.configs?.[source] ?? {};
    if (!isProjectFile) return false;
    const bytes = file ? readFileSync(file.replaceAll('$$', '$')) : Buffer.from(content);
    return bytes.toString('base64') !== stored.find(({ Spec }) => Spec.Name === source)?.Spec.Data;
  });
}

function withKept(
  service: ComposeService,
  writable: readonly DeployedFile[],
  metadata: readonly DeployedFile[],
): ComposeService {
  const withMode = (wanted: FileUse): FileUse => {
    const kept = writable.find(({ use }) => use.target === wanted.target);
    return kept ? { ...wanted, mode: kept.use.mode } : wanted;
  };
  const usesOf = (kind: Kind): readonly FileUse[] => [
    ...(service[kind] ?? []).map(withMode),
    ...metadata.filter((file) => file.kind === kind).map(({ use }) => use),
  ];
  return { ...service, configs: usesOf('configs'), secrets: usesOf('secrets') };
}
