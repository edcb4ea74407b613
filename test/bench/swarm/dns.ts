// DNS queries for a service, from a task on the leader to the first server of its resolv.conf.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { encode } from 'dns-packet';
import { SLEEP } from '../../support/engine.ts';
import { range } from '../../support/tier.ts';
import { median, quantile, timed } from '../statistics.ts';
import type { Cluster } from './cluster.ts';

const loadMs = 4_000;
const query = encode({ questions: [{ type: 'A', name: 'asker' }] }).toString('hex');

/** Each client waits for its response. Prints the latencies of the answered queries when its input ends, or after a minute. */
const clients = `
const [server, count, pauseMs] = process.argv.slice(1);
const query = Buffer.from('${query}', 'hex');
const latencies = [];
for (let n = 0; n < count; n++) {
  const socket = require('dgram').createSocket('udp4');
  let sentAt;
  const send = () => { sentAt = performance.now(); socket.send(query); };
  socket.on('message', (response) => {
    if (response.readUInt16BE(6) > 0) latencies.push(performance.now() - sentAt);
    if (pauseMs > 0) setTimeout(send, pauseMs); else send();
  });
  socket.connect(53, server, send);
}
const end = () => process.stdout.write(JSON.stringify(latencies), () => process.exit());
process.stdin.resume().on('end', end);
setTimeout(end, 60000);
console.error('ready');`;

export async function dns(cluster: Cluster): Promise<Record<string, number>> {
  const { engine, name: hostname } = cluster.via;
  const create = (Name: string, Constraints: readonly string[] = []): Promise<string> =>
    cluster.send('POST', '/services/create', {
      Name,
      // Swarm's virtual IPs need IPVS, which not every kernel has
      EndpointSpec: { Mode: 'dnsrr' },
      TaskTemplate: {
        ContainerSpec: { Image: SLEEP },
        Networks: [{ Target: 'dns' }],
        Placement: { Constraints },
      },
    });
  await cluster.endpoint().mustDocker('network', 'create', '--driver=overlay', 'dns');
  await create('asker', [`node.hostname==${hostname}`]);
  await cluster.untilRunning(1);
  const id = await engine.mustDocker('ps', '--quiet', '--filter=name=asker');
  const pid = await engine.mustDocker('inspect', '--format={{.State.Pid}}', id);
  const resolvConf = await engine.mustDocker('exec', id, 'cat', '/etc/resolv.conf');
  const server = /^nameserver (.+)/m.exec(resolvConf)?.[1] ?? '';

  async function latenciesDuring(
    count: number,
    pauseMs: number,
    work: () => Promise<void>,
  ): Promise<number[]> {
    const [program = '', ...enter] = engine.enter;
    const node = ['nsenter', '-t', pid, '-n', process.execPath, '-e', clients];
    const child = spawn(program, [...enter, ...node, server, `${count}`, `${pauseMs}`]);
    const output = text(child.stdout);
    await once(child.stderr, 'data');
    await work().finally(() => child.stdin.end());
    return JSON.parse(await output) as number[];
  }

  const underLoad = await latenciesDuring(16, 0, () => sleep(loadMs));
  const inDeploy = await latenciesDuring(1, 5, async () => {
    for (const n of range(0, 10)) await create(`s${n}`);
    await cluster.untilRunning(11);
  });
  const startTimes: number[] = [];
  for (const n of range(1, 10))
    startTimes.push(
      await timed(async () => {
        await create(`one${n}`, [`node.hostname==${hostname}`]);
        await cluster.untilRunning(11 + n);
      }),
    );
  await cluster.clear();
  return {
    'Create until one task runs on an overlay network, ms': median(startTimes),
    '10,000 DNS queries from 16 clients, ms': (loadMs * 10_000) / underLoad.length,
    'DNS latency on the leader during a deploy, p99, ms': quantile(inDeploy, 0.99),
  };
}
