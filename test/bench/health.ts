import { filtered } from '../../domain/model/docker-api.ts';
import { stackLabel } from '../../domain/spec/labels/stack.ts';
import type { Daemon } from '../support/daemon.ts';
import { until } from '../support/engine.ts';
import { withManager } from '../support/one-manager.ts';
import { range } from '../support/tier.ts';
import { cpuWhile } from './crowd.ts';
import { entry } from './idle.ts';
import { median } from './statistics.ts';

const [services, replicas] = [150, 2];
const [rounds, pollsPerRound] = [5, 100];

const listOf = (noun: string): string =>
  `${filtered(`/v1.51/${noun}`, { label: [`${stackLabel}=shop`] })}&status=true`;
const polls = {
  health: ['/natswarm/health?stack=shop'],
  lists: [listOf('services'), listOf('tasks')],
} as const;

/**
 * One poll of a stack with 150 services and simulated containers: `service.health`, beside the lists of services and tasks from which a
 * client would have to judge. `…Ms` is the time of one poll, and `…CpuMs` the daemon's CPU; both are medians of five alternating rounds.
 */
export function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const measure = async ({ daemon }: { readonly daemon: Daemon }) => {
    await fill(daemon);
    const samples = new Map<string, number[]>();
    const record = (name: string, value: number): number =>
      samples.getOrInsert(name, []).push(value);
    for (const round of range(1, rounds + 1)) {
      for (const [name, paths] of Object.entries(polls)) {
        const began = performance.now();
        const cpuS = await cpuWhile([daemon.pid], () => repeat(daemon, paths));
        record(`${name}Ms`, (performance.now() - began) / pollsPerRound);
        record(`${name}CpuMs`, (cpuS * 1_000) / pollsPerRound);
      }
      progress(`round ${round}/${rounds}`);
    }
    return Object.fromEntries([...samples].map(([name, values]) => [name, median(values)]));
  };
  return withManager('health', measure, { netns: '', entry });
}

async function repeat(daemon: Daemon, paths: readonly string[]): Promise<void> {
  for (let n = 0; n < pollsPerRound; n++)
    for (const { status, text } of await Promise.all(paths.map((path) => daemon.api('GET', path))))
      if (status !== 200) throw new Error(text);
}

async function fill(daemon: Daemon): Promise<void> {
  const Labels = { [stackLabel]: 'shop' };
  for (const n of range(0, services)) {
    const { status, text } = await daemon.api('POST', '/v1.51/services/create', {
      Name: `shop_${n}`,
      Labels,
      TaskTemplate: { ContainerSpec: { Image: 'sleep:1', Labels } },
      Mode: { Replicated: { Replicas: replicas } },
    });
    if (status !== 201) throw new Error(text);
  }
  const allRun = async (): Promise<boolean> =>
    (await daemon.api('GET', polls.health[0])).text.match(/"Runs":"wholly"/g)?.length === services;
  await until(allRun, 60_000, 'all services');
}
