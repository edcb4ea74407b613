import type { Question } from '../../domain/clients/rights.ts';
import { daemonFault } from '../../domain/errors.ts';
import { limits } from '../../domain/limits.ts';
import { configType, secretType } from '../../domain/spec/dependency.ts';
import type { JsonSchema } from '../../domain/spec/json-schema.ts';
import { nodeType } from '../../domain/spec/node.ts';
import { serviceType } from '../../domain/spec/service.ts';
import { type Caller, type Deps, type ObjectActions, ok, type RouteReply } from '../call.ts';
import { Filters } from '../http/filters.ts';
import { getService } from '../resolve.ts';
import { configActions, secretActions } from '../routes/dependency.ts';
import {
  changeVolume,
  localVolumeActions,
  type VolumeVerb,
  volumeVerbs,
} from '../routes/local-volume.ts';
import { networkActions } from '../routes/network.ts';
import { nodeActions } from '../routes/node.ts';
import { changeProxy, listDomains, type ProxyVerb, proxyVerbs } from '../routes/proxy.ts';
import { listRegistries, logIn, loginFields, logOut } from '../routes/registry.ts';
import { serviceActions } from '../routes/service.ts';
import { patchService, rollBackService } from '../routes/service-patch.ts';
import { taskActions } from '../routes/task.ts';
import { listSnapshots } from '../routes/volume-snapshots.ts';
import type { AskedFields, Wanted } from './fields.ts';

export interface Described extends Wanted {
  readonly summary: string;
}
export interface Operation extends Described {
  readonly noun: Question['noun'];
  readonly isChange: boolean;
  /** One object that exists, a new one, or all. */
  readonly about: 'one' | 'new' | 'all';
  /** Calls the function of the route of Docker's API. The fields were checked. */
  readonly run: (deps: Deps, asked: AskedFields, caller: Caller) => Promise<RouteReply>;
}
type Operations = Readonly<Record<string, Operation>>;

const listing = (
  noun: Question['noun'],
  list: ObjectActions['list'],
  plural = `${noun}s`,
): Operations => ({
  [`${noun}.list`]: {
    summary: `all ${plural}, or those that match the filters`,
    noun,
    isChange: false,
    about: 'all',
    needs: [],
    // Docker's API has the engine's networks between those of the cluster
    takes: ['filters', 'fields', ...(noun === 'network' ? [] : (['limit', 'next'] as const))],
    run: async (deps, asked) => {
      const { limit = 0, next: after = '' } = asked;
      // commands of other clients go first
      await deps.turns.next();
      return list(deps, {
        filters: filtersOf(noun, asked),
        limit,
        after,
        withStatus: true,
      });
    },
  },
});

const looks = (
  noun: Question['noun'],
  actions: Pick<ObjectActions, 'list' | 'show'>,
): Operations => ({
  ...listing(noun, (deps, asked) => actions.list(deps, asked)),
  [`${noun}.get`]: {
    summary: `one ${noun}, as Docker’s API shows it`,
    noun,
    isChange: false,
    about: 'one',
    needs: ['id'],
    run: (deps, { id = '' }) => actions.show(deps, id),
  },
});

function filtersOf(noun: Question['noun'], { filters = {} }: AskedFields): Filters {
  if (JSON.stringify(filters).length > limits.clientFiltersLengthMax)
    throw daemonFault(
      'InvalidArgument',
      `"filters" may have ${limits.clientFiltersLengthMax} characters`,
    );
  // clients are shown the cluster's networks only
  return Filters.of(noun === 'network' ? { ...filters, scope: ['swarm'] } : filters);
}

const creation = (
  noun: Question['noun'],
  spec: JsonSchema,
  actions: Pick<ObjectActions, 'create'>,
): Operations => ({
  [`${noun}.create`]: {
    summary: `create a ${noun}`,
    noun,
    isChange: true,
    about: 'new',
    needs: ['spec'],
    spec,
    run: (deps, asked, caller) =>
      actions.create(deps, caller, {
        spec: noun === 'network' ? networkSpec(asked) : asked.spec,
        apiVersion: deps.identity.maxVersion,
      }),
  },
});

/** Keeps the scope at the cluster's. The names of fields are case-insensitive, and the last one counts. */
function networkSpec({ spec = {} }: AskedFields): object {
  const fields = Object.entries(spec).filter(([name]) => name.toLowerCase() !== 'scope');
  return { Driver: 'overlay', ...Object.fromEntries(fields), Scope: 'swarm' };
}

const update = (
  noun: Question['noun'],
  spec: JsonSchema,
  actions: Pick<ObjectActions, 'update'>,
): Operations => ({
  [`${noun}.update`]: {
    summary: `replace the spec of a ${noun}; refused if it has changed since \`version\``,
    noun,
    isChange: true,
    about: 'one',
    needs: ['id', 'version', 'spec'],
    spec,
    run: (deps, { id = '', version = 0, spec: next }, caller) => {
      const given = { id, version, spec: next, apiVersion: deps.identity.maxVersion };
      return actions.update(deps, caller, given, deps.closing);
    },
  },
});

const removal = (noun: Question['noun'], actions: Pick<ObjectActions, 'remove'>): Operations => ({
  [`${noun}.remove`]: {
    summary: `remove a ${noun}`,
    noun,
    isChange: true,
    about: 'one',
    needs: ['id'],
    run: (deps, { id = '' }, caller) => actions.remove(deps, caller, id, deps.closing),
  },
});

const all = (noun: Question['noun'], spec: JsonSchema, actions: ObjectActions): Operations => ({
  ...looks(noun, actions),
  ...creation(noun, spec, actions),
  ...update(noun, spec, actions),
  ...removal(noun, actions),
});

const service = (summary: string, needs: Operation['needs'], run: Operation['run']): Operation => ({
  summary,
  noun: 'service',
  isChange: true,
  about: 'one',
  needs,
  run,
});

const volumeChange = (verb: VolumeVerb): Operation => ({
  ...volumeVerbs[verb],
  noun: 'volume',
  isChange: true,
  about: 'one',
  needs: ['id'],
  run: (deps, asked, caller) => changeVolume(deps, verb, asked, caller),
});

const proxyChange = (verb: ProxyVerb): Operation => ({
  ...proxyVerbs[verb],
  noun: 'proxy',
  isChange: true,
  about: 'one',
  run: (deps, asked, caller) => changeProxy(deps, verb, asked, caller),
});

const registryChange = { noun: 'registry', isChange: true, about: 'one' } as const;

/** The operations on the cluster's objects, by the end of their subject. */
export const operations: ReadonlyMap<string, Operation> = new Map(
  Object.entries<Operation>({
    ...all('service', serviceType.schema, serviceActions),
    'service.patch': service(
      'change a part of a service’s spec; concurrent changes are kept',
      ['id', 'patch'],
      (deps, { id = '', patch }, caller) => patchService(deps, caller, id, patch),
    ),
    'service.scale': service(
      'set the number of tasks of a service',
      ['id', 'replicas'],
      (deps, { id = '', replicas }, caller) =>
        patchService(deps, caller, id, { Mode: { Replicated: { Replicas: replicas } } }),
    ),
    'service.load': service(
      'report a service’s autoscaling metric; it is valid for one minute',
      ['id', 'load'],
      async ({ swarm }, { id = '', load }, caller) => {
        const { id: ID } = getService(await swarm.read(), id);
        await swarm.command('service.load', { id: ID, load, ...caller });
        return ok({ ID });
      },
    ),
    'service.rollback': service(
      'restore the previous spec of a service',
      ['id'],
      (deps, { id = '' }, caller) => rollBackService(deps, caller, id),
    ),
    ...looks('task', taskActions),
    ...looks('node', nodeActions),
    ...update('node', nodeType.schema, nodeActions),
    ...removal('node', nodeActions),
    ...looks('network', networkActions),
    ...creation('network', { type: 'object' }, networkActions),
    ...removal('network', networkActions),
    ...all('secret', secretType.schema, secretActions),
    ...all('config', configType.schema, configActions),
    ...looks('volume', localVolumeActions),
    ...Object.fromEntries(
      (Object.keys(volumeVerbs) as VolumeVerb[]).map((verb) => [
        `volume.${verb}`,
        volumeChange(verb),
      ]),
    ),
    'volume.snapshots': {
      summary: 'the backups in the repository of a volume, the oldest first',
      // it hands a secret to a node, which the permission to view volumes does not cover
      noun: 'secret',
      isChange: false,
      about: 'one',
      needs: ['id'],
      takes: ['secret', 'node'],
      run: (deps, asked) => listSnapshots(deps, asked, limits.clientSnapshotsTimeoutMs),
    },
    ...listing('proxy', listDomains, 'domains of the HTTPS proxy'),
    'proxy.enable': proxyChange('enable'),
    'proxy.disable': proxyChange('disable'),
    'proxy.retry': proxyChange('retry'),
    ...listing('registry', listRegistries, 'registry logins'),
    'registry.login': {
      ...registryChange,
      summary: 'verify and store the swarm’s credential for the registry `id`',
      about: 'new',
      needs: loginFields,
      run: logIn,
    },
    'registry.logout': {
      ...registryChange,
      summary: 'remove the credential for the registry `id`',
      needs: ['id'],
      run: logOut,
    },
  }),
);

/** Operations that are not about objects of the cluster. */
export const questions = {
  'client.self': {
    summary: 'the client’s own permissions, and the subjects that it may subscribe to',
    needs: [],
  },
  'client.renew': {
    summary:
      'a new `Certificate` for the client itself; without `request` only the managers’ `Roots` and `Servers`',
    needs: [],
    takes: ['request'],
  },
  'event.missed': {
    summary: 'events after a log position or a time, oldest first',
    needs: [],
    takes: ['after', 'part', 'since'],
  },
  'service.logs': {
    summary:
      'output of its newest 32 tasks: `lines` with `time`, `stream`, `text`, `task` and `node`; `places` says where to continue',
    needs: ['id'],
    takes: ['tail', 'since', 'places'],
  },
  'actor.keep': {
    summary: 'store the state of an actor that the client runs; without `state`, remove it',
    needs: ['id'],
    takes: ['state'],
  },
  'actor.kept': { summary: 'the stored state of this actor; null for none', needs: ['id'] },
  'api.describe': { summary: 'this description: an AsyncAPI document', needs: [] },
} as const satisfies Readonly<Record<string, Described>>;

export const described: ReadonlyMap<string, Described> = new Map<string, Described>([
  ...[...operations].map(([name, operation]): [string, Described] => [
    name,
    operation.isChange
      ? { ...operation, takes: [...(operation.takes ?? []), 'idempotencyKey'] }
      : operation,
  ]),
  ...Object.entries(questions),
]);
