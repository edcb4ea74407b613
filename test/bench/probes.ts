import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP } from '../support/engine.ts';
import { SiteSwarm } from '../support/sites.ts';
import { cpuMs } from './swarm/cluster.ts';

const replicas = 200;
/** Longer than the life of the process that opens the probes' connections, whose time counts when it ends. */
const restMs = 320_000;

/** The CPU time of a daemon and its child processes for 200 routed tasks: while they start, and at rest. */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const swarm = await SiteSwarm.create(1);
  try {
    await swarm.start();
    const used = (): number => cpuMs(swarm.manager.pid('daemon'));
    const web = {
      image: SLEEP,
      command: ['httpd', '-f'],
      labels: { 'natswarm.http.host': 'many.example.org' },
      deploy: { replicas },
    };
    const before = used();
    await swarm.mustDeploy('many', { services: { web } }, '--detach');
    const running = () =>
      swarm.manager.mustDocker('stack', 'services', '--format={{.Replicas}}', 'many');
    for (let shown = ''; shown !== `${replicas}/${replicas}`; await sleep(10_000))
      progress((shown = await running()));
    await swarm.untilStatus('many', 'ok', 600_000);
    const started = used();
    await sleep(restMs);
    return { startCpuMs: started - before, idlePercent: (100 * (used() - started)) / restMs };
  } finally {
    await swarm.stop();
  }
}
