import { Agent, request } from 'node:http';
import { type Engine, SLEEP } from '../support/engine.ts';
import { profiledMachine } from './profile.ts';

/** So many containers are removed at a time. */
const removedAtOnce = 8;

/**
 * Creates and starts containers by the engines' own API, and removes them. Answers how long it took until the last one ran, ms.
 * @param parallel on all engines together
 * @param more of the body of `POST /containers/create`
 */
export async function bareLoop(
  engines: readonly Engine[],
  count: number,
  parallel: number,
  more: object = {},
): Promise<number> {
  const agents = engines.map((engine) => ({
    engine,
    agent: new Agent({ keepAlive: true, maxSockets: parallel }),
  }));
  const made: (() => Promise<unknown>)[] = [];
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) {
      const place = agents[next % agents.length] as (typeof agents)[number];
      next += 1;
      const body = { Image: SLEEP, ...more };
      const { Id } = await call(place, 'POST', '/v1.51/containers/create', body);
      await call(place, 'POST', `/v1.51/containers/${Id}/start`);
      made.push(() => call(place, 'DELETE', `/v1.51/containers/${Id}?force=1&v=1`));
    }
  };
  const taken = await profiledMachine('HostConfig' in more ? 'bridge-loop' : 'loop', async () => {
    const began = performance.now();
    await Promise.all(Array.from({ length: parallel }, loop));
    return performance.now() - began;
  });
  while (made.length > 0)
    await Promise.all(made.splice(0, removedAtOnce).map((remove) => remove()));
  for (const { agent } of agents) agent.destroy();
  return taken;
}

function call(
  { engine, agent }: { readonly engine: Engine; readonly agent: Agent },
  method: string,
  path: string,
  body?: object,
): Promise<{ readonly Id?: string }> {
  return new Promise((resolve, reject) => {
    const payload = body === undefined ? '' : JSON.stringify(body);
    const headers = { 'content-type': 'application/json', 'content-length': payload.length };
    const req = request({ socketPath: engine.socket, agent, method, path, headers }, (res) => {
      let text = '';
      res.setEncoding('utf8');
      res.on('data', (chunk: string) => (text += chunk));
      res.on('end', () => {
        if ((res.statusCode ?? 500) >= 400) reject(new Error(`${method} ${path}: ${text}`));
        else resolve(text.startsWith('{') ? (JSON.parse(text) as { Id?: string }) : {});
      });
    });
    req.on('error', reject);
    req.end(payload);
  });
}
