// What the steps of `natswarm deploy` share: its options, and the connection to the swarm.

import { findHost } from '../../../client/daemon-request.ts';
import { hostFrom } from '../../../client/host.ts';
import { requireServiceHealth } from '../../../client/service-health.ts';
import { destinationOf, isSsh, sshAddress } from '../../../client/ssh-address.ts';
import { withPool } from '../../../client/tunnel.ts';
import { settledVolumes } from '../../../compose/check/stale-volumes.ts';
import type { ComposeOptions } from '../../../compose/read/compose.ts';
import { StackApi } from '../../../compose/stack-api.ts';
import type { ApplyOptions } from '../../../compose/submit/apply.ts';
import type { StackDeployOptions } from '../../../compose/submit/stack-deploy.ts';
import type { LocalVolume } from '../../../domain/interface/operations/local-volume.ts';
import type { ApiNode } from '../../../domain/model/docker-api.ts';
import type { ResponseOf } from '../../../domain/interface/operations/mod.ts';
import { ifNotFound } from '../../../lib/http-error.ts';
import { printLine } from '../../release/follow.ts';

export interface DeployOptions
  extends ComposeOptions,
    ApplyOptions,
    Omit<StackDeployOptions, 'composeFile'> {
  /** `--compose-file`, which is what `docker stack deploy` calls `--file`. */
  readonly composeFile?: readonly string[];
  readonly host?: string;
  readonly build: boolean;
  readonly dryRun?: boolean;
  readonly replace?: boolean;
  readonly allowUnsafe?: boolean;
  readonly imagesFrom?: string;
  readonly keepShipped?: boolean;
  readonly replaceShipped?: boolean;
  readonly verbose?: boolean;
}

export interface DeployContext {
  readonly options: DeployOptions;
  /** The client of the manager. It knows the stack's name. */
  readonly api: StackApi;
  readonly nodes: readonly ApiNode[];
  /** The volumes and directories that the swarm tracks. */
  readonly tracked: readonly LocalVolume[];
  /** The stack as it is now. It is undefined on a manager of 0.7, which knows neither protected stacks nor ships. */
  readonly status: ResponseOf<'stack.status'> | undefined;
  /** The manager runs on this machine, so the project's paths exist on its node. */
  readonly isLocal: boolean;
  /** A private directory for the stack file and the contents of secrets. */
  readonly tempDir: string;
}

/** Connects to the manager and reads the swarm's state. That comes before the build, to fail early if the daemon cannot deploy. */
export async function connect(
  stack: string,
  options: DeployOptions,
  tempDir: string,
): Promise<DeployContext> {
  const { url } = hostFrom(options.host);
  // Scripts read the output of a dry run.
  if (isSsh(url) && !options.dryRun) printLine(`Connecting to ${destinationOf(sshAddress(url))}`);
  const api = new StackApi(withPool(await findHost(options.host)), stack);
  const waitsForServices = !options.dryRun && !options.detach;
  const nodeList = api.get<readonly ApiNode[]>('/nodes');
  const facts = Promise.all([
    nodeList,
    settledVolumes(api, stack),
    api.call('stack.status', { id: stack }).catch(ifNotFound),
    waitsForServices && requireServiceHealth(api.call, stack),
  ]);
  // If several requests fail, the error of `/nodes` is reported, because it explains best why a daemon cannot deploy.
  const [nodes, tracked, status] = await facts.catch(() => nodeList.then(() => facts));
  return {
    options,
    api,
    nodes,
    tracked,
    status,
    isLocal: api.host.url.startsWith('unix:'),
    tempDir,
  };
}
