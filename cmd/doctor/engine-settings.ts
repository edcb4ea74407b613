import { readdir, readFile } from 'node:fs/promises';
import type { ApiInfo } from '../../api/view/info.ts';
import { getJsonOfAnyVersion } from '../../client/client.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { ClusterNames } from '../../domain/orchestration/network/names.ts';
import { isNotFound } from '../../lib/http-error.ts';
import { ifMissing } from '../../lib/missing.ts';
import { TableFiles } from '../../netplane/tables/table-files.ts';
import { TableStore } from '../../netplane/tables/tables.ts';
import { settingsIn } from '../../workflows/socket/settings-file.ts';
import {
  bindingOption,
  defaultAddress,
  type EngineProtections,
  protectionFindings,
} from './engine-protections.ts';

type Texts = Readonly<Record<string, string>>;

interface EngineFile {
  readonly 'default-network-opts'?: { readonly bridge?: Texts };
  readonly 'authorization-plugins'?: readonly string[];
}

interface ListedContainer {
  readonly Labels: Texts | null;
  readonly Ports: readonly { readonly IP?: string }[] | null;
}

/** Reads the engine's settings, and warns about the protections among them that the swarm bypasses. */
export async function engineSettingFindings(
  host: string | undefined,
  info: ApiInfo,
  tablesDir: string,
): Promise<readonly Finding[]> {
  // The API does not report the default network options, nor plugins that a reload has added.
  const file: EngineFile = await readFile('/etc/docker/daemon.json', 'utf8')
    .then(settingsIn)
    .catch(() => ({}));
  const plugins = [info.Plugins?.Authorization ?? [], file['authorization-plugins'] ?? []].flat();
  const protections: EngineProtections = {
    ip: await engineIp(host),
    bridgeDefaults: file['default-network-opts']?.bridge ?? {},
    authorizationPlugins: [...new Set(plugins)],
  };
  // The tables are this node's files of network state. Only root can read them, so they are read only if the engine has a default address.
  if (defaultAddress(protections) === undefined) return protectionFindings(protections, []);
  const exposed = await Promise.all([exposedByMesh(tablesDir), exposedInHostMode(host)]);
  return protectionFindings(protections, [...new Set(exposed.flat())].toSorted());
}

/** Returns the engine's `ip`, or undefined if it has no default bridge. */
async function engineIp(host: string | undefined): Promise<string | undefined> {
  try {
    const bridge = await getJsonOfAnyVersion<{ readonly Options?: Texts }>(
      host,
      '/networks/bridge',
    );
    return bridge.Options?.[bindingOption];
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

/** Returns the services that the routing mesh publishes on all addresses. */
async function exposedByMesh(tablesDir: string): Promise<readonly string[]> {
  if ((await readdir(tablesDir).catch(ifMissing([]))).length === 0) return [];
  const tables = new TableStore(new TableFiles(tablesDir), new ClusterNames());
  return [...tables.all()]
    .flatMap((table) => [...table.all('service')])
    .filter(({ ports, bind }) => ports.length > 0 && bind === undefined)
    .map(({ name }) => name);
}

/** Returns the services whose containers on this node have a host-mode port on all addresses. */
async function exposedInHostMode(host: string | undefined): Promise<readonly string[]> {
  const containers = await getJsonOfAnyVersion<readonly ListedContainer[]>(
    host,
    '/containers/json',
  );
  return containers
    .filter(({ Ports }) => Ports?.some(({ IP }) => IP === '0.0.0.0' || IP === '::'))
    .flatMap(({ Labels }) => Labels?.['com.docker.swarm.service.name'] ?? []);
}
