import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { jetstreamManager, type StreamConfig } from '@nats-io/jetstream';
import { connect, type NatsConnection } from 'nats';
import { until } from './engine.ts';
import { freePort } from './free-port.ts';
import { natsServerBinary } from './nats.ts';

export interface PlainNats {
  readonly url: string;
  readonly bus: NatsConnection;
  stop(): Promise<void>;
}

/** JetStream servers that have nothing to do with natswarm, one for each replica of the stream. */
export async function startPlainNats(
  dir: string,
  address: string,
  stream: Partial<StreamConfig> & { readonly name: string },
): Promise<PlainNats> {
  const ports = await Promise.all(Array.from({ length: stream.num_replicas ?? 1 }, freePort));
  const routes = ports.map((port) => `nats://${address}:${port + 1}`);
  const servers = ports.map((port, n): ChildProcess => {
    const own = `-a ${address} -p ${port} -n s${n} -js -sd ${join(dir, `nats-${n}`)}`;
    const cluster = ` --cluster_name plain --cluster ${routes[n]} --routes ${routes.join()}`;
    const args = (ports.length > 1 ? own + cluster : own).split(' ');
    return spawn('setpriv', ['--pdeathsig', 'KILL', natsServerBinary(), ...args], {
      stdio: 'ignore',
    });
  });
  const url = `nats://${address}:${ports[0]}`;
  const bus = await connect({ servers: url, waitOnFirstConnect: true, reconnectTimeWait: 200 });
  const manager = await jetstreamManager(bus, { checkAPI: false });
  await until(() => manager.streams.add(stream).then(Boolean, () => false), 60_000, 'the stream');
  const stop = async (): Promise<void> => {
    await bus.close();
    for (const server of servers) if (server.kill('SIGKILL')) await once(server, 'exit');
  };
  return { url, bus, stop };
}
