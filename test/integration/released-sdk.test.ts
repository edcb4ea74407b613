// A program with the SDK of 0.3.0, whose detached deploy returns before the nodes have fetched the image.

import { expect, test } from '@jest/globals';
import { letIn } from '../support/bus-clients.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { loadImages, run, SLEEP, startEngine } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';

const image = '127.0.0.1:5000/web:2';

/** Its registry holds all requests until the service is scaled. The node then falls back to its cached image. */
const program = `
import { execFileSync } from 'node:child_process';
import { createServer } from 'node:net';
import { setTimeout } from 'node:timers/promises';
const { Swarm } = await import(process.argv[1]);
const swarm = await Swarm.connect(process.argv[2]);
const stack = swarm.stack('shop');
const servicesOf = (Image) => [
  { spec: { Name: 'shop_web', TaskTemplate: { ContainerSpec: { Image, StopGracePeriod: 0 } } } },
];
await stack.deploy({ services: servicesOf('127.0.0.1:5001/web:1') });
const held = [];
const registry = createServer((socket) => held.push(socket.on('error', () => {})));
registry.listen(5000, '127.0.0.1');
const { Unapplied } = await stack.deploy({ services: servicesOf('${image}'), detach: true });
await swarm.service('shop_web').scale(2);
execFileSync('docker', ['--host', process.argv[3], 'tag', '${SLEEP}', '${image}']);
registry.close();
for (const socket of held) socket.destroy();
const outcome = async () => (await stack.history()).Releases[0].Outcome;
while ((await outcome()) === 'running') await setTimeout(200);
console.log(Unapplied, await outcome());
await swarm.close();
`;

test('a service that is scaled after a detached deploy with a slow pull keeps its scale', async () => {
  const engine = await startEngine({ name: 'released-sdk' });
  let daemon: Daemon | undefined;
  try {
    await loadImages(engine);
    await engine.mustDocker('tag', SLEEP, '127.0.0.1:5001/web:1');
    daemon = await startDaemon(engine, { enter: () => engine.enter, runDir: '/run/natswarm' });
    await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
    const sdk = releasedProgram('9b3a56a3-sdk', engine.dir);
    const identity = await letIn(daemon.socket, engine.dir, 'pipeline', 'admin');
    const node = [...engine.enter, process.execPath, '--input-type=module', '-e', program];
    const { stdout, stderr } = await run([...node, sdk, identity, `unix://${engine.socket}`]);
    expect(stdout + stderr).toBe('true succeeded\n');
    const shown = await daemon.mustDocker('service', 'ls', '--format={{.Image}} {{.Replicas}}');
    expect(shown).toBe(`${image} 2/2`);
  } finally {
    await daemon?.stop();
    await engine.stop();
  }
});
