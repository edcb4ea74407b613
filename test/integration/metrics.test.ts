// A real Prometheus with the example's configuration, beside a manager.

import { expect, test } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { builtEntry } from '../support/daemon.ts';
import { loadImages, run as runProgram, until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { freeze, thaw } from '../support/hosts/processes.ts';
import { holding, MiB } from '../support/memory-holder.ts';
import { type OneManager, withManager } from '../support/one-manager.ts';
import { projectRoot } from '../support/project-files.ts';

const monitoring = join(projectRoot, 'deploy/monitoring');

interface Panel {
  readonly targets?: readonly { readonly expr: string }[];
}
/** The queries of the dashboard for Grafana, which fills in how far back a rate looks. */
async function dashboardQueries(): Promise<readonly string[]> {
  const { panels } = JSON.parse(await readFile(join(monitoring, 'grafana.json'), 'utf8')) as {
    readonly panels: readonly Panel[];
  };
  const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  return queries.map((expr) => expr.replaceAll('$__rate_interval', '30s'));
}

/** Runs Prometheus with the `prometheus.yml` in `dir`, until it is disposed. */
function startPrometheus(dir: string, port: number) {
  const flags = [`--config.file=${dir}/prometheus.yml`, `--storage.tsdb.path=${dir}/data`];
  const child = spawn('prometheus', [...flags, `--web.listen-address=127.0.0.1:${port}`], {
    stdio: 'ignore',
  });
  return {
    ask: async (path: string): Promise<string> =>
      (await fetch(`http://127.0.0.1:${port}/api/v1/${path}`)).text(),
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill();
      await once(child, 'exit');
    },
  };
}

interface QueryResult {
  readonly data?: {
    readonly result: readonly {
      readonly metric: { readonly service: string };
      readonly value: readonly [number, string];
    }[];
  };
}

test('Prometheus reads the metrics, and an alert of the example fires for a service that finds no node', async () => {
  const [port, own] = [await freePort(), await freePort()];
  const args = ['--metrics-addr', `127.0.0.1:${port}`];
  await withManager(
    'metrics',
    async ({ daemon, dir }) => {
      const rules = await readFile(join(monitoring, 'natswarm.rules.yml'), 'utf8');
      // as it is, but without the wait
      await writeFile(join(dir, 'natswarm.rules.yml'), rules.replaceAll(/for: \w+/g, 'for: 0s'));
      const config = await readFile(join(monitoring, 'prometheus.yml'), 'utf8');
      const here = config.replace(/targets: .*/, `targets: ['127.0.0.1:${port}']`);
      await writeFile(
        join(dir, 'prometheus.yml'),
        here.replace('interval: 15s', 'interval: 1s\n  evaluation_interval: 1s'),
      );
      await using prometheus = startPrometheus(dir, own);
      const { ask } = prometheus;
      const flagsOf = ['--constraint', 'node.labels.gpu==yes', '--no-resolve-image', '--detach'];
      await daemon.mustDocker('service', 'create', '--name', 'lost', ...flagsOf, 'natswarm-none:1');
      const fires = async (): Promise<boolean> =>
        (await ask('alerts').catch(() => '')).includes('SwarmTasksWithoutNode');
      await until(fires, 60_000, 'the alert');
      expect(await ask('query?query=swarm_manager_services_total')).toContain('"1"]');
      expect(await ask('targets')).toContain('"health":"up"');
      // a reconciler has its series from its first plan on
      await daemon.mustDocker('service', 'update', '--detach', '--label-add', 'a=b', 'lost');
      const queries = await dashboardQueries();
      expect(queries.length).toBeGreaterThan(20);
      for (const query of queries)
        await until(
          async () => (await ask(`query?query=${encodeURIComponent(query)}`)).includes('"value":['),
          20_000,
          `an answer to ${query}`,
        );
      // nothing else is served there
      expect((await fetch(`http://127.0.0.1:${port}/v1.51/info`)).status).toBe(404);
    },
    { netns: '', args },
  );
});

test('with --service-metrics, Prometheus has each service’s memory, and scrapes do not wait for the engine', async () => {
  const [port, own] = [await freePort(), await freePort()];
  const args = ['--metrics-addr', `127.0.0.1:${port}`, '--service-metrics'];
  const run = async ({ daemon, engine, dir }: OneManager): Promise<void> => {
    await loadImages(engine);
    const create = ['service', 'create', '--detach', '--no-resolve-image'];
    await daemon.mustDocker(...create, '--name=hog', '--replicas=2', ...holding(24));
    const template = ['--mode=replicated-job', '--label=natswarm.job.parameters='];
    await daemon.mustDocker(...create, '--name=mail', ...template, ...holding(8));
    const client = join(dir, 'client');
    await daemon.natswarm({}, 'client', 'create', 'ci', client, '--allow', 'services');
    for (const key of ['a', 'b']) {
      const words = ['send', client, 'service.dispatch', 'id=mail', `key=${key}`];
      expect(await runProgram([process.execPath, builtEntry, ...words])).toMatchObject({ code: 0 });
    }
    const job = { job_name: 'n', static_configs: [{ targets: [`127.0.0.1:${port}`] }] };
    const config = { global: { scrape_interval: '1s' }, scrape_configs: [job] };
    await writeFile(join(dir, 'prometheus.yml'), JSON.stringify(config));
    await using prometheus = startPrometheus(dir, own);
    const valuesOf = async (query: string): Promise<Readonly<Record<string, number>>> => {
      const text = await prometheus.ask(`query?query=${encodeURIComponent(query)}`).catch(() => '');
      const { data } = (text.startsWith('{') ? JSON.parse(text) : {}) as QueryResult;
      return Object.fromEntries(
        (data?.result ?? []).map(({ metric, value }) => [metric.service, Number(value[1])]),
      );
    };
    // the query of the manual
    const memory = () => valuesOf('topk(5, sum by (service) (natswarm_service_memory_bytes))');
    const isHeld = async (): Promise<boolean> => {
      const { hog = 0, mail = 0 } = await memory();
      return hog >= 48 * MiB && mail >= 16 * MiB;
    };
    await until(isHeld, 30_000, 'the memory of all tasks');
    expect(await valuesOf('natswarm_service_measured_tasks')).toEqual({ hog: 2, mail: 2 });
    expect(Object.keys(await valuesOf('natswarm_service_cpu_cores'))).toHaveLength(2);

    await freeze(engine.pid);
    try {
      const isUnknown = async (): Promise<boolean> => Object.keys(await memory()).length === 0;
      await until(isUnknown, 30_000, 'the series to end');
      const { status } = await fetch(`http://127.0.0.1:${port}/metrics`, {
        signal: AbortSignal.timeout(3_000),
      });
      expect(status).toBe(200);
    } finally {
      thaw(engine.pid);
    }
  };
  await withManager('service-metrics', run, { netns: '', args });
});
