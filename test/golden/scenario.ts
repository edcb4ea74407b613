// A scenario is a text: lines that begin with `$ ` are commands, the lines below each are what comes of it.

import { durationIn } from '../../domain/common/duration.ts';
import { errorText } from '../../domain/common/errors.ts';
import { type Node, type Service, type Task, taskName } from '../../domain/model/objects.ts';
import { reasonText } from '../../domain/model/reason.ts';
import { serviceReasons } from '../../domain/orchestration/planners/reasons.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { isTerminal } from '../../domain/common/task-state.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { NetworkWorld } from '../unit/domain/orchestration/allocator/world.ts';
import { withFlags } from './service-flags.ts';

/** The scenario with what its commands print today. */
export function played(text: string): string {
  const player = new Player();
  const lines = text.split('\n').filter((line) => line === '' || /^[#$]/.test(line));
  return lines
    .flatMap((line) => [line, ...(line.startsWith('$ ') ? player.run(line.slice(2)) : [])])
    .join('\n');
}

class Player {
  readonly #world = new NetworkWorld(0);
  readonly #start = this.#world.now;
  #printed: string[] = [];

  constructor() {
    this.#world.onApplied = (applied) => {
      const at = ((this.#world.now - this.#start) / 1_000).toFixed(1).padStart(7);
      for (const change of applied) {
        const news = newsOf(change);
        if (news !== undefined) this.#printed.push(`${at} s  ${news}`);
      }
    };
  }

  run(line: string): readonly string[] {
    this.#printed = [];
    const words = line.split(' ');
    const key = words[0] === 'docker' ? words.slice(1, 3).join(' ') : (words[0] ?? '');
    const rest = words.slice(words[0] === 'docker' ? 3 : 1);
    try {
      const command = this.#commands[key];
      if (command === undefined) throw new Error(`${key} is not a command of scenarios`);
      command(rest);
      if (!key.endsWith('ps') && key !== 'troubles') this.#world.run(0);
    } catch (error) {
      this.#printed.push(`Error: ${errorText(error)}`);
    }
    return this.#printed;
  }

  readonly #commands: Readonly<Record<string, (words: readonly string[]) => void>> = {
    'service create': (words) => {
      const [image = ''] = withFlags({}, words).others;
      const { spec } = withFlags({}, [...words, '--image', image]);
      this.#world.command('service.create', { spec });
    },
    'service update': (words) => {
      const { others } = withFlags({}, words);
      const service = this.#service(others[0]);
      this.#update(service, withFlags(service.spec, words).spec);
    },
    'service scale': ([text = '']) => {
      const [name, count] = text.split('=');
      const service = this.#service(name);
      this.#update(service, withFlags(service.spec, ['--replicas', count ?? '']).spec);
    },
    'service rollback': ([name]) => {
      const service = this.#service(name);
      this.#update(service, service.spec, { rollback: 'previous' });
    },
    'service ps': ([name]) => this.#print(this.#service(name)),
    'node update': ([, Availability, name = '']) => {
      const { id, spec, meta } = this.#world.store.node(name) as Node;
      const body = { id, version: meta.version, spec: { ...spec, Availability } };
      this.#world.command('node.update', body);
    },
    /** `node NAME [LABEL=VALUE]`: a node joins. */
    node: ([name = '', label = '']) => {
      const [key = '', value = ''] = label.split('=');
      this.#world.addNode(name, label === '' ? {} : { [key]: value });
    },
    /** These nodes fall silent at the same time. */
    lose: (names) => this.#world.lose(...names),
    back: (names) => this.#world.back(...names),
    /** Containers of this image end with a failure after a second. */
    broken: ([image]) => {
      const { fate } = this.#world;
      this.#world.fate = (task) =>
        task.spec.ContainerSpec.Image === image ? { runsMs: 1_000, ends: 'failed' } : fate(task);
    },
    wait: ([time = '']) => this.#world.run(durationIn(time) ?? 0),
    troubles: () => {
      for (const { name, what, why } of problems({ view: this.#world.store }, this.#world.now))
        this.#printed.push(`${name} ${what}. ${why}`);
    },
  };

  #service(name = ''): Service {
    const service = this.#world.store.serviceByName(name);
    if (service === undefined) throw new Error(`service ${name} not found`);
    return service;
  }

  #update({ id, meta }: Service, spec: object, more: object = {}): void {
    this.#world.command('service.update', { id, version: meta.version, spec, ...more });
  }

  /** The tasks by slot, the newest first, and why the service is not as it should be. */
  #print(service: Service): void {
    const tasks = this.#world
      .tasks(service.id)
      .toSorted((a, b) => a.slot - b.slot || (a.id < b.id ? 1 : -1));
    const rows = tasks.map((task) => [
      taskName(task),
      task.spec.ContainerSpec.Image,
      task.nodeId || '-',
      task.desired,
      task.status.state,
      task.status.err ?? '',
    ]);
    const widths =
      rows[0]?.map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0))) ?? [];
    for (const row of rows)
      this.#printed.push(
        row
          .map((cell, i) => cell.padEnd(widths[i] ?? 0))
          .join('  ')
          .trimEnd(),
      );
    for (const reason of serviceReasons(this.#world.store, service.id, this.#world.now))
      this.#printed.push(`${service.spec.Name}: ${reasonText(reason)}`);
  }
}

/** What people would want to know of a change; undefined for the steps between. */
function newsOf({ kind, before, after }: Applied): string | undefined {
  if (after === undefined) return undefined;
  if (kind === 'task') return newsOfTask(before, after);
  if (kind === 'node' && before !== undefined && before.status.state !== after.status.state)
    return `node ${after.id} is ${after.status.state}`;
  if (kind === 'service' && after.updateStatus?.message !== before?.updateStatus?.message)
    return after.updateStatus && `service ${after.spec.Name}: ${after.updateStatus.message}`;
  return undefined;
}

function newsOfTask(before: Task | undefined, after: Task): string | undefined {
  const { state, err } = after.status;
  const where = after.nodeId === '' ? '' : ` on ${after.nodeId}`;
  const subject = `${taskName(after)} (${after.spec.ContainerSpec.Image})`;
  if (err !== undefined && err !== before?.status.err) return `${subject} ${state}${where}: ${err}`;
  if (state === before?.status.state) return undefined;
  return state === 'running' || isTerminal(state) ? `${subject} ${state}${where}` : undefined;
}
