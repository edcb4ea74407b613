import { TestSwarm } from '../../../sdk/testing.ts';
import { sdkContract } from '../../contract/sdk.ts';

sdkContract('the SDK with the testing swarm', async () => {
  const swarm = await TestSwarm.start({ nodes: 2 });
  swarm.failImage('web:broken');
  return {
    container: { Image: 'web:1' },
    brokenImage: 'web:broken',
    connect: (name, allow, onWarning) => swarm.connect({ name, allow, onWarning }),
    failTask: (service, exitCode) => swarm.failTask(service, exitCode),
    endJob: (name, exitCode, logs, key) =>
      exitCode === 0
        ? swarm.completeJob(name, { key, logs })
        : swarm.failJob(name, { key, exitCode, logs }),
    loseWorker: () => swarm.loseNode('node-2'),
    close: () => swarm.close(),
  };
});
