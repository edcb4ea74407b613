// A real Prometheus with the example's configuration, beside a manager.

import { expect, test } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { withManager } from '../support/one-manager.ts';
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
      const flags = [`--config.file=${dir}/prometheus.yml`, `--storage.tsdb.path=${dir}/data`];
      const prometheus = spawn('prometheus', [...flags, `--web.listen-address=127.0.0.1:${own}`], {
        stdio: 'ignore',
      });
      try {
        const ask = async (path: string): Promise<string> =>
          (await fetch(`http://127.0.0.1:${own}/api/v1/${path}`)).text();
        const flagsOf = ['--constraint', 'node.labels.gpu==yes', '--no-resolve-image', '--detach'];
        await daemon.mustDocker(
          'service',
          'create',
          '--name',
          'lost',
          ...flagsOf,
          'natswarm-none:1',
        );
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
            async () =>
              (await ask(`query?query=${encodeURIComponent(query)}`)).includes('"value":['),
            20_000,
            `an answer to ${query}`,
          );
        // nothing else is served there
        expect((await fetch(`http://127.0.0.1:${port}/v1.51/info`)).status).toBe(404);
      } finally {
        prometheus.kill();
        await once(prometheus, 'exit');
      }
    },
    { netns: '', args },
  );
});
