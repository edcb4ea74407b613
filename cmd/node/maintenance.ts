import type { ApiInfo } from '../../api/view/info.ts';
import { operationsOf } from '../../client/ask-daemon.ts';
import type { DaemonHost } from '../../client/host.ts';
import { groupBy } from '../../domain/maps.ts';
import { type ApiService, type ApiTask, filtered } from '../../domain/model/docker-api.ts';
import type { ServiceSpec } from '../../domain/model/spec.ts';
import type { Call, HttpOperation, ResponseOf } from '../../domain/operations/mod.ts';
import { isJob, serviceStatusOf } from '../../domain/stacks/service-status.ts';
import { counted, listed } from '../../domain/words.ts';
import { type Ask, asker, progress, waitFor } from '../migrate/ask.ts';
import { type Member, nameOfMember } from './members.ts';

export interface MaintenanceOptions {
  readonly host?: string;
  readonly dryRun?: boolean;
  readonly trust?: readonly string[];
  /** How long each step may wait for tasks, ms. */
  readonly timeout: number;
}

export type Dependents = ResponseOf<'node.dependents'>;

export const servicesText = ({ Services }: Dependents, ...kinds: readonly string[]): string =>
  Services.filter(({ Kind }) => kinds.includes(Kind))
    .map(({ Name }) => Name)
    .join(', ');

/** The swarm and the clock, as the steps see them. */
export interface SwarmAccess {
  readonly ask: Ask;
  readonly call: Call<HttpOperation>;
  readonly waitFor: typeof waitFor;
  readonly progress: (text: string) => unknown;
  readonly now: () => number;
}

export class ManagerAccess implements SwarmAccess {
  /** It changes when that manager is rebooted or retired. */
  host: DaemonHost;
  readonly ask: Ask = (method, path, body) => asker(this.host)(method, path, body);
  readonly call: Call<HttpOperation> = (name, request) => operationsOf(this.host)(name, request);
  readonly waitFor = waitFor;
  readonly progress = progress;
  readonly now = Date.now;

  constructor(host: DaemonHost) {
    this.host = host;
  }
}

/** The steps that a reboot and a retirement share. Each can be repeated. */
export class Maintenance<Access extends SwarmAccess = ManagerAccess> {
  readonly access: Access;
  readonly ask: Ask;
  readonly call: Call<HttpOperation>;
  readonly #limitS: number;

  constructor(access: Access, { timeout }: MaintenanceOptions) {
    [this.access, this.ask, this.call] = [access, access.ask, access.call];
    this.#limitS = timeout / 1_000;
  }

  nodes(): Promise<readonly Member[]> {
    return this.ask('GET', '/nodes');
  }

  async ownNodeId(): Promise<string> {
    return (await this.ask<ApiInfo>('GET', '/info')).Swarm.NodeID;
  }

  /** @param labels undefined removes one */
  async update(
    { ID }: Member,
    fields: Partial<Member['Spec']>,
    labels: Readonly<Record<string, string | undefined>> = {},
  ): Promise<void> {
    const { Spec, Version } = await this.ask<Member>('GET', `/nodes/${ID}`);
    await this.ask('POST', `/nodes/${ID}/update?version=${Version.Index}`, {
      ...Spec,
      ...fields,
      Labels: { ...Spec.Labels, ...labels },
    });
  }

  /** The services that lack tasks, are in a restart loop, or are being updated. */
  async unsettled(): Promise<readonly string[]> {
    const services = await this.ask<readonly ApiService[]>('GET', '/services?status=true');
    const all = await this.ask<readonly ApiTask[]>('GET', '/tasks');
    const tasks = groupBy(all, ({ ServiceID }) => ServiceID);
    const now = this.access.now();
    return services
      .filter(({ Spec }) => !isJob(Spec))
      .filter((service) => {
        const status = serviceStatusOf(service, tasks.get(service.ID) ?? [], { now });
        // a global service wants no task on a node where one has ended for good
        const isFinal =
          ['exited', 'failed'].includes(status.TaskReason) && status.Running >= status.Desired;
        const runs = status.TaskReason === 'running' || isFinal;
        return !runs || status.Reason === 'updating' || status.Reason === 'rolling-back';
      })
      .map(({ Spec }) => Spec.Name);
  }

  /** The services that run on the node and lack nothing. */
  async healthyOn({ ID: id }: Member): Promise<readonly string[]> {
    const [{ Services }, unsettled] = [
      await this.call('node.dependents', { id }),
      await this.unsettled(),
    ];
    return Services.map(({ Name }) => Name).filter((name) => !unsettled.includes(name));
  }

  untilHealthy(names: readonly string[]): Promise<void> {
    return this.#until('to run', async () =>
      (await this.unsettled()).filter((name) => names.includes(name)),
    );
  }

  /** Starts those of these services whose restart policy leaves them stopped after a drain. */
  async revive(names: readonly string[]): Promise<void> {
    for (const id of (await this.unsettled()).filter((name) => names.includes(name))) {
      const { Spec } = await this.ask<{ readonly Spec: ServiceSpec }>('GET', `/services/${id}`);
      const { RestartPolicy, ForceUpdate } = Spec.TaskTemplate;
      const patch = { TaskTemplate: { ForceUpdate: ForceUpdate + 1 } };
      if (RestartPolicy?.Condition === 'none') await this.call('service.patch', { id, patch });
    }
  }

  /** Moves the stateless tasks of a paused node, one after another as in an update. */
  async evacuate(node: Member): Promise<void> {
    const leaving = new Set<string>();
    const remaining = async (): Promise<readonly string[]> => {
      const { Services } = await this.call('node.evacuate', { id: node.ID });
      for (const name of Services) leaving.add(name);
      return Services;
    };
    await this.#until(`to leave ${nameOfMember(node)}`, remaining);
    await this.untilHealthy([...leaving]);
  }

  /** Stops the remaining tasks, each with its own signal and grace period. */
  async drain(node: Member): Promise<void> {
    await this.update(node, { Availability: 'drain' });
    const path = filtered('/tasks', { node: [node.ID] });
    await this.#until(`on ${nameOfMember(node)} to stop`, async () => {
      const { length } = (await this.ask<readonly ApiTask[]>('GET', path)).filter(({ Status }) =>
        ['starting', 'running'].includes(Status.State),
      );
      return length > 0 ? [counted(length, 'task')] : [];
    });
  }

  /** Waits until `open` returns no names. */
  async #until(what: string, open: () => Promise<readonly string[]>): Promise<void> {
    let last = '';
    const look = async (): Promise<true | undefined> => {
      const names = listed(await open());
      if (names !== last && names !== '') this.access.progress(`waiting for ${names} ${what}`);
      last = names;
      return names === '' || undefined;
    };
    await this.access.waitFor(`tasks ${what}`, look, this.#limitS).catch((error: Error) => {
      throw error.message.startsWith('waited')
        ? new Error(`waited ${this.#limitS} s for ${last} ${what}`)
        : error;
    });
  }
}
