import {
  abortedError,
  type ContainerExit,
  type ContainerRun,
  type Controller,
  EngineError,
  type FoundContainer,
  type PluginUse,
  type PluginUses,
} from '../actors/agent/ports/executor.ts';
import type { Task } from '../domain/model/objects.ts';
import type { PluginSpec } from '../domain/model/plugin.ts';
import { KeyedQueue } from '../lib/async.ts';
import { type Clock, pause } from '../lib/clock.ts';
import { ifAbsent, progressError } from './docker-errors.ts';
import { createdOf } from './docker-facts.ts';
import type { EngineClient } from './engine-client.ts';

interface Plugin {
  readonly Id: string;
  readonly Enabled: boolean;
  readonly Config?: Settings & {
    readonly Linux?: { readonly Devices?: readonly Setting[] | null };
  };
}
interface Setting {
  readonly Name: string;
  readonly Settable?: readonly string[] | null;
}
type Settings = Partial<Record<'Env' | 'Mounts' | 'Args', Setting | readonly Setting[] | null>>;

/** Reports whether the engine accepts `NAME=VALUE` or `NAME.FIELD=VALUE` for this plugin. */
function isSettable({ Config }: Plugin, entry: string): boolean {
  const settings = [Config?.Env, Config?.Mounts, Config?.Args, Config?.Linux?.Devices].flat();
  return settings.some((setting) => setting && assigns(entry, setting));
}

const assigns = (entry: string, { Name, Settable }: Setting): boolean =>
  (Settable ?? []).some(
    (field) => entry.startsWith(`${Name}=`) || entry.startsWith(`${Name}.${field}=`),
  );

/** The interval at which the engine is polled for the plugin's state. */
const pollMs = 2_000;
/** How long a plugin may take to start, in seconds. */
const enableTimeoutSeconds = 30;

/** The plugins that services have installed in this engine. Work on one plugin is done in order. */
export class InstalledPlugins {
  readonly engine: Pick<EngineClient, 'send'>;
  readonly clock: Clock;
  readonly #file: PluginUses;
  readonly #queues = new KeyedQueue(1, abortedError);
  #uses: readonly PluginUse[] | undefined;

  constructor(engine: Pick<EngineClient, 'send'>, clock: Clock, file: PluginUses) {
    this.engine = engine;
    this.clock = clock;
    this.#file = file;
  }

  /** Returns the stored records of which task uses which plugin. A plugin without such a record was installed by a user. */
  uses(): readonly PluginUse[] {
    return (this.#uses ??= this.#file.read());
  }

  add(use: PluginUse): void {
    if (!this.uses().some(({ taskId }) => taskId === use.taskId))
      this.#write([...this.uses(), use]);
  }

  /** Ends a task's use of its plugin. The plugin is removed from the engine with its last task. */
  async release(taskId: string, signal: AbortSignal): Promise<void> {
    const use = this.uses().find((one) => one.taskId === taskId);
    if (use === undefined) return;
    await this.inOrder(use.name, signal, async () => {
      const others = this.uses().filter((one) => one.taskId !== taskId);
      if (!others.some(({ name }) => name === use.name)) {
        const path = pathOf(use.name);
        await this.engine
          .send({ method: 'DELETE', path, query: { force: '1' }, signal })
          .catch(ifAbsent);
      }
      this.#write(others);
    });
  }

  inspect(name: string, signal: AbortSignal): Promise<Plugin | undefined> {
    const found = this.engine.send({ path: `${pathOf(name)}/json`, signal });
    return (found as Promise<Plugin>).catch(ifAbsent);
  }

  inOrder<T>(name: string, scope: AbortSignal, work: () => Promise<T>): Promise<T> {
    return this.#queues.run(name, work, scope);
  }

  #write(uses: readonly PluginUse[]): void {
    this.#file.write(uses);
    this.#uses = uses;
  }
}

const pathOf = (name: string): string => `/plugins/${encodeURIComponent(name)}`;

/**
 * Controls a task that installs a Docker plugin and keeps it enabled or disabled. As in Swarm, the plugin stays when the task stops, and is
 * removed with the last task of its service.
 */
export class PluginController implements Controller {
  readonly #task: Task;
  readonly #plugins: InstalledPlugins;
  readonly #spec: PluginSpec;
  readonly #name: string;

  constructor(task: Task, plugins: InstalledPlugins) {
    this.#task = task;
    this.#plugins = plugins;
    this.#spec = task.spec.PluginSpec ?? {};
    this.#name = this.#spec.name ?? this.#spec.remote ?? '';
  }

  async find(scope: AbortSignal): Promise<FoundContainer> {
    const isUsed = this.#plugins.uses().some(({ taskId }) => taskId === this.#task.id);
    const plugin = isUsed ? await this.#plugins.inspect(this.#name, scope) : undefined;
    if (plugin === undefined) return { kind: 'absent' };
    const run = runOf(plugin);
    return plugin.Enabled === this.#shouldBeEnabled()
      ? { kind: 'running', run }
      : { kind: 'created', container: run.container };
  }

  /** Installs or upgrades the plugin, and applies its settings while it is disabled. Rejects if someone else has installed it. */
  prepare(scope: AbortSignal): Promise<ContainerRun['container']> {
    return this.#plugins.inOrder(this.#name, scope, async () => {
      const { id: taskId, nodeId, serviceId } = this.#task;
      const found = await this.#plugins.inspect(this.#name, scope);
      const isInstalledByService = this.#plugins
        .uses()
        .some((use) => use.name === this.#name && use.serviceId === serviceId);
      if (found !== undefined && !isInstalledByService)
        throw new EngineError(`plugin already exists: ${this.#name}`, false);
      // The use is recorded first, or a crash would leave a plugin that counts as a user's.
      this.#plugins.add({ taskId, nodeId, serviceId, name: this.#name });
      if (found?.Enabled === true) await this.#post('disable', { force: '1' }, scope);
      await this.#install(found !== undefined, scope);
      const plugin = await this.#mustInspect(scope);
      const env = (this.#spec.env ?? []).filter((entry) => isSettable(plugin, entry));
      if (env.length > 0) await this.#post('set', {}, scope, env);
      return runOf(plugin).container;
    });
  }

  start(scope: AbortSignal): Promise<ContainerRun> {
    return this.#plugins.inOrder(this.#name, scope, async () => {
      const plugin = await this.#mustInspect(scope);
      if (plugin.Enabled !== this.#shouldBeEnabled())
        await (plugin.Enabled
          ? this.#post('disable', {}, scope)
          : this.#post('enable', { timeout: String(enableTimeoutSeconds) }, scope));
      const ignored = (this.#spec.env ?? []).flatMap((entry, index) =>
        isSettable(plugin, entry) ? [] : displayNameOf(entry, index),
      );
      const warning = `env not set, because it is not NAME=VALUE of a setting that the plugin declares: ${ignored.join(', ')}`;
      return { ...runOf(plugin), ...(ignored.length > 0 && { warning }) };
    });
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    for (;;) {
      const { Enabled } = await this.#mustInspect(scope);
      if (Enabled !== this.#shouldBeEnabled())
        throw new EngineError(`plugin ${Enabled ? 'enabled' : 'disabled'}`, false);
      await pause(this.#plugins.clock, pollMs, scope);
      if (scope.aborted) throw abortedError();
    }
  }

  shutdown(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  remove(scope: AbortSignal): Promise<void> {
    return this.#plugins.release(this.#task.id, scope);
  }

  #shouldBeEnabled(): boolean {
    return this.#spec.disabled !== true;
  }

  async #mustInspect(scope: AbortSignal): Promise<Plugin> {
    const plugin = await this.#plugins.inspect(this.#name, scope);
    if (plugin === undefined) throw new EngineError('plugin removed', false);
    return plugin;
  }

  /** Pulls the plugin, or replaces it by the present content of its reference. */
  async #install(isUpgrade: boolean, signal: AbortSignal): Promise<void> {
    const { remote = '', privileges = [] } = this.#spec;
    const stream = (await this.#plugins.engine.send({
      method: 'POST',
      path: isUpgrade ? `${pathOf(this.#name)}/upgrade` : '/plugins/pull',
      query: { remote, ...(!isUpgrade && { name: this.#name }) },
      body: privileges.map(({ name, description, value }) => ({
        Name: name ?? '',
        Description: description ?? '',
        Value: value ?? [],
      })),
      isStream: true,
      signal,
    })) as AsyncIterable<Buffer>;
    const error = await progressError(stream);
    if (error !== undefined) throw new EngineError(error, false);
  }

  async #post(verb: string, query: object, signal: AbortSignal, body?: object): Promise<void> {
    const path = `${pathOf(this.#name)}/${verb}`;
    await this.#plugins.engine.send({
      method: 'POST',
      path,
      query,
      signal,
      ...(body && { body }),
    });
  }
}

/** Names an `env` entry in a warning. An entry without `NAME=` may be a secret, so only its position is shown. */
const displayNameOf = (entry: string, index: number): string =>
  /^([^=]+)=/.exec(entry)?.[1] ?? `entry ${index + 1}`;

const runOf = ({ Id }: Plugin): ContainerRun => ({ container: createdOf(Id), ports: [] });
