/**
 * The dashboard's JSON routes, which `model/protocol.ts` lists. Each queries the daemon's API and converts the response for the browser.
 * `texts.hasLogs` is false with `--no-logs`. Error texts are then blanked, because they may quote the output of a task.
 */

import type { TreeOfNode } from '../../api/routes/tree.ts';
import { filtered } from '../../domain/model/docker-api.ts';
import { callOver } from '../../domain/interface/operations/http-call.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { HttpError } from '../../lib/http-error.ts';
import { actionFrom, assertPreviewed, nodeStep, type Step, serviceStep } from './actions.ts';
import {
  fileRows,
  networkDetails,
  nodeDetails,
  serviceDetails,
  type Texts,
  taskRow,
  tasksMax,
} from './details.ts';
import type { DockerFile, DockerNetwork, DockerNode, DockerService, DockerTask } from './docker.ts';
import { EventCache } from './event-cache.ts';
import { pastEvents } from './past-events.ts';
import type { Action, Outcome, PastState, Preview, Why } from '../model/protocol.ts';
import type { DaemonApi } from './ports.ts';
import { previewRollback, rollBack } from './release-rollback.ts';

export interface RouteRequest {
  /** The value of `ID` in the path. */
  readonly id: string;
  readonly query: URLSearchParams;
}

/** The handler of a GET route. It resolves with the response's JSON, and rejects with an `HttpError`. */
type ReadRoute = (request: RouteRequest) => Promise<object>;

const operationsOf = (daemon: DaemonApi) => callOver((request) => daemon.sendRequest(request));

/** Returns the GET routes, by their paths below `/api/`. */
export function readRoutes(daemon: DaemonApi, texts: Texts): Readonly<Record<string, ReadRoute>> {
  const cache = new EventCache(daemon, () => performance.now());
  // One task more than the limit is requested, to learn whether the list is truncated.
  const tasksOf = (kind: 'service' | 'node', id: string): Promise<readonly DockerTask[]> =>
    daemon.get(`${filtered('/tasks', { [kind]: [id] })}&natswarm-limit=${tasksMax + 1}`);
  return {
    'services/ID': async ({ id }) => {
      const service = await daemon.get<DockerService>(`/services/${id}`);
      return serviceDetails(service, await tasksOf('service', service.ID), texts);
    },
    'nodes/ID': async ({ id }) => {
      const node = await daemon.get<DockerNode>(`/nodes/${id}`);
      const [tasks, services, trees] = await Promise.all([
        tasksOf('node', node.ID),
        daemon.get<readonly DockerService[]>('/services'),
        // The node's actor tree is unavailable if the node is down.
        daemon.get<readonly TreeOfNode[]>(`/natswarm/tree/${id}`).catch(() => []),
      ]);
      const names = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name]));
      return nodeDetails(
        node,
        tasks,
        (serviceId) => names.get(serviceId) ?? serviceId,
        trees[0],
        texts,
      );
    },
    'networks/ID': async ({ id }) =>
      networkDetails(await daemon.get<DockerNetwork>(`/networks/${id}`)),
    domains: () => operationsOf(daemon)('proxy.list', {}),
    releases: () => releaseHistories(daemon, texts),
    usage: ({ query }) => daemon.get(`/natswarm/usage?${query.toString()}`),
    volumes: () => operationsOf(daemon)('volume.list', {}),
    files: async () => {
      const [secrets, configs, services] = await Promise.all([
        daemon.get<readonly DockerFile[]>('/secrets'),
        daemon.get<readonly DockerFile[]>('/configs'),
        daemon.get<readonly DockerService[]>('/services'),
      ]);
      return fileRows(secrets, configs, services);
    },
    'tasks/ID': async ({ id }) => {
      const task = await daemon.get<DockerTask>(`/tasks/${id}`);
      const { Spec } = await daemon.get<DockerService>(`/services/${task.ServiceID}`);
      return taskRow(task, Spec.Name, texts);
    },
    'tasks/ID/why': async ({ id }) => {
      const { task, message, filters, fits } = await daemon.get<Why>(`/natswarm/tasks/${id}/why`);
      return { task, message: texts.hasLogs ? message : '', filters, fits } satisfies Why;
    },
    events: async ({ query }) => {
      const since = Number(query.get('since')) || 0;
      const only = query.get('only') ?? '';
      return pastEvents(await cache.newest(since, only), texts);
    },
    past: ({ query }) =>
      daemon.get<PastState>(`/natswarm/past?at=${encodeURIComponent(query.get('at') ?? '')}`),
  };
}

type Release = ResponseOf<'release.list'>[number]['Releases'][number];

/** Returns each stack with its releases. */
async function releaseHistories(daemon: DaemonApi, texts: Texts): Promise<object> {
  const stacks = await operationsOf(daemon)('release.list', {});
  return stacks.map(({ Releases, ...stack }) => ({
    ...stack,
    Releases: Releases.map((release) => withSafeErrors(release, texts)),
  }));
}

/** Makes the error texts of a failed release printable, or blanks them if the dashboard shows no logs. */
function withSafeErrors({ Failure, ...release }: Release, { hasLogs }: Texts): object {
  if (!Failure) return { ...release, Failure };
  const Services = Failure.Services.map(({ Name, Text }) => ({
    Name,
    Text: hasLogs ? printableLine(Text) : '',
  }));
  return { ...release, Failure: { ...Failure, Services } };
}

/** The handler of a POST route. It receives the request's JSON body. */
type WriteRoute = (body: Readonly<Record<string, unknown>>) => Promise<object>;

/** Returns the POST routes: `preview` predicts an action's effect, and `actions` carries it out, which requires `--write`. */
export function writeRoutes(
  daemon: DaemonApi,
  { mayWrite }: { readonly mayWrite: boolean },
): Readonly<Record<string, WriteRoute>> {
  const stepOf = async (
    action: Exclude<Action, { do: 'rebalance' | 'release-rollback' }>,
  ): Promise<Step> =>
    'node' in action
      ? nodeStep(await daemon.get<DockerNode>(`/nodes/${action.node}`), action.do)
      : serviceStep(await daemon.get<DockerService>(`/services/${action.service}`), action);
  return {
    preview: async (body) => {
      const action = actionFrom(body);
      if (action.do === 'rebalance') return previewRebalance(daemon);
      if (action.do === 'release-rollback') return previewRollback(operationsOf(daemon), action);
      const { command, commandBody, version, words } = await stepOf(action);
      const request = { command, body: commandBody };
      const outcome = await daemon.sendRequest<Outcome>({
        method: 'POST',
        path: '/natswarm/preview',
        body: request,
      });
      return { ...outcome, version, command: words } satisfies Preview;
    },
    actions: async (body) => {
      if (!mayWrite)
        throw new HttpError(
          403,
          'the dashboard is read-only: start it with natswarm dashboard --write',
        );
      const action = actionFrom(body);
      if (action.do === 'rebalance') {
        await operationsOf(daemon)('service.rebalance', {});
        return {};
      }
      if (action.do === 'release-rollback') {
        await rollBack(operationsOf(daemon), action);
        return {};
      }
      const step = await stepOf(action);
      assertPreviewed(action, step.version);
      await daemon.sendRequest({ method: 'POST', path: step.path, body: step.body });
      return {};
    },
  };
}

/** Previews `natswarm rebalance`. It has no single target whose version could be checked, so the version is 0. */
async function previewRebalance(daemon: DaemonApi): Promise<Preview> {
  const [{ Moves, Refused }, nodes] = await Promise.all([
    operationsOf(daemon)('service.rebalance', { dryRun: true }),
    daemon.get<readonly DockerNode[]>('/nodes'),
  ]);
  const ids = new Map(nodes.map(({ ID, Description }) => [Description?.Hostname ?? ID, ID]));
  const replaced = Moves.map(({ Task, From, To }) => ({
    name: Task,
    from: ids.get(From) ?? From,
    to: ids.get(To) ?? To,
  }));
  return {
    version: 0,
    command: 'natswarm rebalance',
    created: [],
    removed: [],
    replaced,
    waiting: [],
    counts: { created: 0, removed: 0, replaced: replaced.length, waiting: 0 },
    reasons: Refused.map(({ Service, Reason }) => `${Service}: ${Reason}`),
  };
}
