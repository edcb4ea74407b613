import { expect, test } from '@jest/globals';
import type { PluginUse } from '../../../actors/agent/ports/executor.ts';
import { EngineReply } from '../../../engine/docker-errors.ts';
import type { EngineCall } from '../../../engine/engine-client.ts';
import { InstalledPlugins, PluginController } from '../../../engine/plugin-controller.ts';
import type { PluginSpec } from '../../../domain/model/plugin.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';
import { settleOn } from '../../support/virtual-time.ts';
import { taskDraft } from '../domain/interface/commands/helpers.ts';

const scope = new AbortController().signal;
const meta = { version: 1, createdAt: 0, updatedAt: 0 };

/** An engine with plugins, and what it was asked to change. */
function build() {
  const plugins = new Map<string, { Id: string; Enabled: boolean }>();
  const asked: string[] = [];
  const pull = { error: '' };
  const send = async ({ method = 'GET', path, query, body }: EngineCall): Promise<unknown> => {
    const [, , name = '', verb = ''] = path.split('/').map(decodeURIComponent);
    const plugin = plugins.get(name);
    if (method !== 'GET') asked.push(`${verb || name || method} ${JSON.stringify(body ?? [])}`);
    if (name === 'pull' || verb === 'upgrade') {
      const called = name === 'pull' ? (query as { readonly name: string }).name : name;
      if (pull.error === '') plugins.set(called, { Id: `id-${called}`, Enabled: false });
      const line = pull.error === '' ? { status: 'done' } : { error: pull.error };
      return [Buffer.from(`${JSON.stringify(line)}\n`)];
    }
    if (plugin === undefined) throw new EngineReply(404, 'plugin not found');
    if (method === 'DELETE') plugins.delete(name);
    if (verb === 'enable' || verb === 'disable') plugin.Enabled = verb === 'enable';
    return { ...plugin, Config: { Env: [{ Name: 'A', Settable: ['value'] }] } };
  };
  const clock = new VirtualClock();
  let file: readonly PluginUse[] = [];
  const uses = { read: () => file, write: (all: readonly PluginUse[]) => void (file = all) };
  const start = () => new InstalledPlugins({ send }, clock, uses);
  let installed = start();
  const controller = (id: string, serviceId: string, spec: PluginSpec = {}) => {
    const PluginSpec = { name: 'keys', remote: 'example.com/keys:1', ...spec };
    const ContainerSpec = { Image: '' };
    const task = taskDraft(id, {
      serviceId,
      nodeId: 'n1',
      spec: { ContainerSpec, PluginSpec, Runtime: 'plugin', ForceUpdate: 0 },
    });
    return new PluginController({ ...task, meta }, installed);
  };
  const restart = (): void => void (installed = start());
  return { plugins, asked, pull, clock, controller, restart, uses };
}

test('a plugin is pulled, set, enabled, watched, and removed with the last task of its service', async () => {
  const { plugins, asked, clock, controller, restart } = build();
  const first = controller('t1', 's1', { env: ['A=b'], privileges: [{ name: 'network' }] });
  expect(await first.find(scope)).toEqual({ kind: 'absent' });
  await first.prepare(scope);
  expect(await first.find(scope)).toMatchObject({ kind: 'created' });
  await first.start(scope);
  expect(asked).toEqual([
    'pull [{"Name":"network","Description":"","Value":[]}]',
    'set ["A=b"]',
    'enable []',
  ]);
  restart();
  const again = controller('t1', 's1');
  expect(await again.find(scope)).toMatchObject({ kind: 'running' });
  const end = again.wait(scope).catch((error: unknown) => error);
  plugins.set('keys', { Id: 'x', Enabled: false });
  expect(await settleOn(clock, end)).toMatchObject({ message: 'plugin disabled' });

  const second = controller('t2', 's1', { disabled: true });
  await second.prepare(scope);
  await second.start(scope);
  expect(asked.slice(3)).toEqual(['upgrade []']);
  await again.remove(scope);
  expect(plugins.size).toBe(1);
  await second.remove(scope);
  expect(plugins.size).toBe(0);
});

test('a plugin of a user or of another service is left alone', async () => {
  const { plugins, controller, uses } = build();
  plugins.set('keys', { Id: 'own', Enabled: true });
  const task = controller('t1', 's1');
  await expect(task.prepare(scope)).rejects.toThrow('plugin already exists: keys');
  await task.remove(scope);
  expect(plugins.size).toBe(1);
  plugins.clear();
  await controller('t2', 's2').prepare(scope);
  await expect(task.prepare(scope)).rejects.toThrow('plugin already exists: keys');
  expect(uses.read()).toHaveLength(1);
});

test('a pull that fails is the task’s failure, and the next task repeats it', async () => {
  const { pull, controller } = build();
  pull.error = 'no such reference';
  await expect(controller('t1', 's1').prepare(scope)).rejects.toThrow('no such reference');
  pull.error = '';
  await controller('t2', 's1').prepare(scope);
});
