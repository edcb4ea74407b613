import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hasStatus } from '../docker-errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText, Fault } from '../../domain/common/errors.ts';
import { callPlugin, type PluginAddress } from './plugin-call.ts';

/** Where the engine finds plugins. */
export interface PluginDirs {
  /** The directory with the sockets of managed and legacy plugins. */
  readonly sockets: string;
  /** The directories with files that contain the addresses of legacy plugins. */
  readonly specs: readonly string[];
}
export const pluginDirs: PluginDirs = {
  sockets: '/run/docker/plugins',
  specs: ['/etc/docker/plugins', '/usr/lib/docker/plugins'],
};

export interface ManagedPlugin {
  readonly Id: string;
  readonly Name: string;
  readonly Enabled: boolean;
  readonly Config: {
    readonly PropagatedMount?: string;
    readonly Interface: { readonly Socket: string; readonly Types: readonly string[] | null };
  };
}

/**
 * Finds a plugin as the engine does: one that it manages, or else one that another program provides. Rejects with a `Fault` with
 * Docker's text.
 * @param capability in lower case, for example `secretprovider`
 */
export async function findPlugin(
  engine: Pick<EngineClient, 'json'>,
  name: string,
  capability: string,
  scope: AbortSignal,
  dirs: PluginDirs = pluginDirs,
): Promise<PluginAddress> {
  if (!/^\w[\w./:-]*$/.test(name) || name.includes('..')) throw notFound(name);
  const managed = await managedPlugin(engine, name, scope);
  if (managed === undefined) return findLegacy(name, capability, scope, dirs);
  if (!managed.Enabled) throw new Fault('Unknown', `plugin ${name} found but disabled`);
  const { Socket, Types } = managed.Config.Interface;
  if (Types?.includes(`docker.${capability}/1.0`) !== true)
    throw new Fault('Unknown', `plugin does not provide "${capability}" capability`);
  return { socketPath: join(dirs.sockets, managed.Id, Socket) };
}

const notFound = (name: string): Fault =>
  new Fault('Unknown', `plugin ${JSON.stringify(name)} not found`, 'manager', 'plugin-missing');

export const managedPlugins = (
  engine: Pick<EngineClient, 'json'>,
  scope: AbortSignal,
): Promise<readonly ManagedPlugin[]> =>
  engine.json('/plugins', scope) as Promise<readonly ManagedPlugin[]>;

/** Inspects a managed plugin. Resolves with undefined if the engine manages none with this name. */
export async function managedPlugin(
  engine: Pick<EngineClient, 'json'>,
  name: string,
  scope?: AbortSignal,
): Promise<ManagedPlugin | undefined> {
  try {
    return (await engine.json(`/plugins/${encodeURIComponent(name)}/json`, scope)) as ManagedPlugin;
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw new Fault('Unavailable', `plugin ${name}: ${errorText(error)}`);
  }
}

async function findLegacy(
  name: string,
  capability: string,
  scope: AbortSignal,
  dirs: PluginDirs,
): Promise<PluginAddress> {
  const address = name.includes('/') ? undefined : await legacyAddress(name, dirs);
  if (address === undefined) throw notFound(name);
  const failed = (why: string): Fault => new Fault('Unknown', `legacy plugin: ${why}`);
  const manifest = (await callPlugin(address, '/Plugin.Activate', {}, scope).catch(
    (error: unknown) => {
      throw failed(`${name}: ${errorText(error)}`);
    },
  )) as { readonly Implements?: unknown };
  const { Implements } = manifest;
  const isCapability = (one: unknown): boolean => String(one).toLowerCase() === capability;
  if (Array.isArray(Implements) && Implements.some(isCapability)) return address;
  throw failed(
    `Plugin does not implement the requested driver: plugin="${name}", requested implementation="${capability}"`,
  );
}

/** Finds a legacy plugin's socket or spec file, searching the same paths in the same order as Docker. */
async function legacyAddress(name: string, dirs: PluginDirs): Promise<PluginAddress | undefined> {
  const placesIn = (dir: string, end: string): readonly string[] => [
    join(dir, `${name}${end}`),
    join(dir, name, `${name}${end}`),
  ];
  for (const path of placesIn(dirs.sockets, '.sock'))
    if ((await stat(path).catch(() => undefined))?.isSocket() === true) return { socketPath: path };
  for (const dir of dirs.specs)
    for (const path of [...placesIn(dir, '.spec'), ...placesIn(dir, '.json')]) {
      const text = await readFile(path, 'utf8').catch(() => undefined);
      if (text !== undefined) return addressIn(path, text);
    }
  return undefined;
}

interface PluginSpecFile {
  readonly Addr?: string;
  readonly TLSConfig?: {
    readonly InsecureSkipVerify?: boolean;
    readonly CAFile?: string;
    readonly CertFile?: string;
    readonly KeyFile?: string;
  };
}

async function addressIn(path: string, text: string): Promise<PluginAddress> {
  try {
    const file: PluginSpecFile = path.endsWith('.json')
      ? (JSON.parse(text) as PluginSpecFile)
      : { Addr: text.trim() };
    const { protocol, hostname: host, port, pathname } = new URL(file.Addr ?? '');
    if (protocol === 'unix:') return { socketPath: pathname };
    if (protocol !== 'https:') return { host, port };
    const { CAFile = '', CertFile = '', KeyFile = '', InsecureSkipVerify } = file.TLSConfig ?? {};
    const read = async (name: string) => (name === '' ? undefined : readFile(name));
    const [ca, cert, key] = await Promise.all([CAFile, CertFile, KeyFile].map(read));
    // Docker verifies the certificate only if the file names a CA
    const rejectUnauthorized = ca !== undefined && InsecureSkipVerify !== true;
    return { protocol, host, port, ca, cert, key, rejectUnauthorized };
  } catch (error) {
    throw new Fault('Unknown', `legacy plugin: ${path}: ${errorText(error)}`);
  }
}
