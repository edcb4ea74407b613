import { jetstream } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { Swarm } from 'natswarm/sdk';
import { render } from './render.js';

const swarm = await Swarm.connect();
const js = jetstream(await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1 }));

async function handle(message) {
  const order = message.json();
  const heartbeat = setInterval(() => message.working(), 2_000);
  const result = await render(swarm, order).finally(() => clearInterval(heartbeat));
  await js.publish('orders.done', JSON.stringify({ id: order.id, ...result }));
  message.ack(); // until here, a crash redelivers the order, which attaches to the same job
}

const orders = await js.consumers.get('ORDERS', 'render');
for await (const message of await orders.consume())
  handle(message).catch((error) => process.stderr.write(`message ${message.seq}: ${error}\n`));
