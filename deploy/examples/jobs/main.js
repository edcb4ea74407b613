import { jetstream } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { Swarm } from 'natswarm/sdk';
import { render } from './render.js';

// NATS refuses messages over 1 MB by default, and a character takes up to 6 bytes in JSON.
const outputLengthMax = 10_000;

// The jobs keep running, and the next runner attaches to them.
process.once('SIGTERM', () => process.exit());

const swarm = await Swarm.connect();
const js = jetstream(await connect({ servers: process.env.NATS_URL, maxReconnectAttempts: -1 }));

function summaryOf({ logs, logsComplete, ...result }) {
  const text = logs.map((line) => `${line.text}\n`).join('');
  const output = text.slice(-outputLengthMax).toWellFormed();
  return { ...result, output, outputComplete: logsComplete && text.length <= outputLengthMax };
}

async function handle(message) {
  const order = message.json();
  const heartbeat = setInterval(() => message.working(), 2_000);
  const result = await render(swarm, order).finally(() => clearInterval(heartbeat));
  await js.publish('orders.done', JSON.stringify({ id: order.id, ...summaryOf(result) }));
  message.ack(); // until here, a crash redelivers the order, which attaches to the same job
}

const orders = await js.consumers.get('ORDERS', 'render');
for await (const message of await orders.consume())
  handle(message).catch((error) => process.stderr.write(`message ${message.seq}: ${error}\n`));
