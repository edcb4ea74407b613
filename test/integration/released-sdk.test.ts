// A program with the SDK of the last release, against this version's daemon.

import { expect, test } from '@jest/globals';
import { letIn } from '../support/bus-clients.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { loadImages, run, SLEEP, startEngine } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';

const program = `
const { Swarm, isSettled } = await import(process.argv[1]);
const swarm = await Swarm.connect(process.argv[2]);
const { index } = await swarm.list('service');
const ContainerSpec = { Image: '${SLEEP}', StopGracePeriod: 0 };
const spec = { Name: 'shop_web', TaskTemplate: { ContainerSpec } };
console.log((await swarm.stack('shop').deploy({ services: [{ spec }] })).Outcome);
const web = swarm.service('shop_web');
await web.scale(2);
for await (const view of web.follow()) if (isSettled(view) && view.running === 2) break;
for await (const { data } of swarm.events({ after: index, types: ['natswarm.task.running'] })) {
  console.log(data.service.name);
  break;
}
const job = { TaskTemplate: { ContainerSpec: { ...ContainerSpec, Command: ['true'] } } };
console.log((await swarm.runJob('report', { spec: job })).outcome);
await swarm.close();
`;

test('the SDK of the last release deploys, scales, follows events and runs a job', async () => {
  const engine = await startEngine({ name: 'released-sdk' });
  let daemon: Daemon | undefined;
  try {
    await loadImages(engine);
    daemon = await startDaemon(engine, { enter: () => engine.enter, runDir: '/run/natswarm' });
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    const sdk = releasedProgram(`${latestRelease}-sdk`, engine.dir);
    const identity = await letIn(daemon.socket, engine.dir, 'pipeline', 'admin');
    const node = [...engine.enter, process.execPath, '--input-type=module', '-e', program];
    const { stdout, stderr } = await run([...node, sdk, identity]);
    expect(stdout + stderr).toBe('succeeded\nshop_web\nsucceeded\n');
  } finally {
    await daemon?.stop();
    await engine.stop();
  }
});
