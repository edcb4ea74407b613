// Implements `Host.leave`. The adapters of 0.6.0 and 0.7.0 lack it, so launch.mjs adds this file to them: use only what their hosts have.

import type { SimHost } from '../world/daemon.ts';

export function leave(host: SimHost, nodeId: string): void {
  const { engine } = host;
  host.kill();
  for (const taskId of engine.states().keys()) engine.removeNow(taskId);
  Object.assign(host, { id: nodeId });
  Object.assign(engine.description, { wireguardKey: btoa(nodeId.padEnd(32)) });
}
