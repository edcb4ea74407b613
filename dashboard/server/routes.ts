import type { TreeOfNode } from '../../api/routes/tree.ts';
import { filtered } from '../../domain/model/docker-api.ts';
import { callOver } from '../../domain/interface/operations/http-call.ts';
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
        // unavailable if the node is down
        daemon.get<readonly TreeOfNode[]>(`/natswarm/tree/${id}`).catch(() => []),
      ]);
      const names = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name]));
      return nodeDetails(node, tasks, (of) => names.get(of) ?? of, trees[0], texts);
    },
    'networks/ID': async ({ id }) =>
      networkDetails(await daemon.get<DockerNetwork>(`/networks/${id}`)),
    domains: () => operationsOf(daemon)('proxy.list', {}),
    releases: async () =>
      (await operationsOf(daemon)('release.list', {})).map(({ Releases, ...stack }) => ({
        ...stack,
        Releases: Releases.map(({ Failure, ...release }) => ({
          ...release,
          // the errors of tasks may quote their output
          Failure: Failure && {
            ...Failure,
            Services: Failure.Services.map(({ Name, Text }) => ({
              Name,
              Text: texts.hasLogs ? printableLine(Text) : '',
            })),
          },
        })),
      })),
    usage: ({ query }) => daemon.get(`/natswarm/usage?${query.toString()}`),
    volumes: () => operationsOf(daemon)('volume.list', {}),
    files: async () =>
      fileRows(
        ...(await Promise.all([
          daemon.get<readonly DockerFile[]>('/secrets'),
          daemon.get<readonly DockerFile[]>('/configs'),
          daemon.get<readonly DockerService[]>('/services'),
        ])),
      ),
    'tasks/ID': async ({ id }) => {
      const task = await daemon.get<DockerTask>(`/tasks/${id}`);
      const { Spec } = await daemon.get<DockerService>(`/services/${task.ServiceID}`);
      return taskRow(task, Spec.Name, texts);
    },
    'tasks/ID/why': async ({ id }) => {
      const { task, message, filters, fits } = await daemon.get<Why>(`/natswarm/tasks/${id}/why`);
      return { task, message: texts.hasLogs ? message : '', filters, fits } satisfies Why;
    },
    events: async ({ query }) =>
      pastEvents(
        await cache.newest(Number(query.get('since')) || 0, query.get('only') ?? ''),
        texts,
      ),
    past: ({ query }) =>
      daemon.get<PastState>(`/natswarm/past?at=${encodeURIComponent(query.get('at') ?? '')}`),
  };
}

type Write = (body: Readonly<Record<string, unknown>>) => Promise<object>;

/** Returns the POST routes: `preview` predicts an action's effect, and `actions` carries it out, which requires `--write`. */
export function writeRoutes(
  daemon: DaemonApi,
  { mayWrite }: { readonly mayWrite: boolean },
): Readonly<Record<string, Write>> {
  const stepOf = async (
    action: Exclude<Action, { do: 'rebalance' | 'release-rollback' }>,
  ): Promise<Step> =>
    'node' in action
      ? nodeStep(await daemon.get<DockerNode>(`/nodes/${action.node}`), action.do)
      : serviceStep(await daemon.get<DockerService>(`/services/${action.service}`), action);
  return {
    preview: async (body) => {
      const action = actionFrom(body);
      if (action.do === 'rebalance') return rebalancing(daemon);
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
async function rebalancing(daemon: DaemonApi): Promise<Preview> {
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
